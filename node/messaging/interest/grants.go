package interest

import (
	"maps"
	"slices"
)

// hold is how long a grantor honours a lease.
const hold = Term + Term/10

// Grants is the subscriber's side. The zero value has granted nothing.
type Grants struct {
	until map[string]int64 // by node id
	// No lease is granted before closedUntil, and all earlier ones end by then.
	// So until then every live grant has an outdated filter.
	closedUntil int64
	unknown     int64 // the grants of an earlier process end
}

// Revocation is a lease that its holder must be told to drop.
type Revocation struct {
	Node  string
	Until int64 // from then on that is needless
}

// Restarted returns the Grants of a node whose earlier process may have granted leases.
func Restarted(now int64) Grants { return Grants{unknown: now + hold} }

// Grant says whether a node gets a lease on the present subscriptions, and records it.
func (g *Grants) Grant(node string, now int64) bool {
	if now < g.closedUntil {
		return false
	}
	if g.until == nil {
		g.until = map[string]int64{}
	}
	g.expire(now)
	g.until[node] = now + hold
	return true
}

// Added notes that a topic has got its first subscriber, and returns the revocations to send.
func (g *Grants) Added(now int64) (send []Revocation) {
	if g.expire(now); now >= g.closedUntil { // Otherwise they are under way.
		for _, node := range slices.Sorted(maps.Keys(g.until)) {
			send = append(send, Revocation{node, g.until[node]})
		}
	}
	g.closedUntil = now + hold
	return send
}

// Revoked notes that the holder has dropped its lease.
func (g *Grants) Revoked(r Revocation) {
	if g.until[r.Node] == r.Until { // A late answer says nothing of a later lease.
		delete(g.until, r.Node)
	}
}

// Wait returns for how many ms a subscription must stay unconfirmed, unless leases are revoked.
func (g *Grants) Wait(now int64) int64 {
	end := max(now, g.unknown)
	if now < g.closedUntil {
		for _, until := range g.until {
			end = max(end, until)
		}
	}
	return end - now
}

func (g *Grants) expire(now int64) {
	maps.DeleteFunc(g.until, func(_ string, until int64) bool { return now >= until })
}
