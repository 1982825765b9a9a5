package interest

import "maps"

const (
	// Term is how long a lease lasts, in ms. A subscription waits about so long for a dead publisher.
	Term = 1000
	// RenewEvery leaves a grantor two thirds of the term to answer.
	RenewEvery = Term / 3
)

// Leases is the publisher's side. The zero value holds none.
type Leases struct {
	held   map[string]lease // by node id
	asking map[string]Request
	serial uint64
}

type lease struct {
	filter Filter
	until  int64
}

// Request is a request for a lease that is under way.
type Request struct {
	Node   string
	serial uint64
	at     int64
}

// Filter returns a node's filter; false if it must be sent everything.
func (l *Leases) Filter(node string, now int64) (Filter, bool) {
	held, ok := l.held[node]
	return held.filter, ok && now < held.until
}

// Renew returns the requests to send: one for each node that has none under way.
func (l *Leases) Renew(nodes []string, now int64) (send []Request) {
	if l.held == nil {
		l.held, l.asking = map[string]lease{}, map[string]Request{}
	}
	maps.DeleteFunc(l.held, func(_ string, held lease) bool { return now >= held.until })
	maps.DeleteFunc(l.asking, func(_ string, r Request) bool { return now >= r.at+Term })
	for _, node := range nodes {
		if _, open := l.asking[node]; !open {
			l.serial++
			l.asking[node] = Request{node, l.serial, now}
			send = append(send, l.asking[node])
		}
	}
	return send
}

// Answered ends a request. A grant counts only if no revocation has overtaken it.
func (l *Leases) Answered(r Request, f Filter, granted bool) {
	if l.asking[r.Node] != r {
		return
	}
	if delete(l.asking, r.Node); granted {
		l.held[r.Node] = lease{f, r.at + Term}
	}
}

// Revoke ends a node's lease, and the one that may be on its way.
func (l *Leases) Revoke(node string) {
	delete(l.held, node)
	delete(l.asking, node)
}
