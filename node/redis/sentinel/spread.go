package sentinel

import (
	"context"
	"slices"
	"time"

	"shardkv/node/redis/sentinel/demand"
)

const (
	// evenAfter is how long shares stay uneven before clients leave a node that serves.
	evenAfter = 10 * time.Minute
	// settleAfter is how long the voters stay the same before spreading begins or ends.
	// New groups form within seconds of each other, and all their hosts should get a share.
	settleAfter = 5 * time.Second
	// retryAfter is the time until a move that has left some buckets behind is tried again.
	// It doubles with each try that moves none, up to maxRetryAfter.
	retryAfter    = time.Minute
	maxRetryAfter = time.Hour
	// witnessTimeout lets a witness answer before the master's call times out.
	witnessTimeout = callTimeout / 2
)

// sighting is what a node has last said of itself.
type sighting struct {
	node            Node
	serves, spreads bool
	pollers         pollerSet
	load            demand.Load
	at              time.Time
}

// imbalance records how long the shares have been uneven.
type imbalance struct {
	since       time.Time // zero while there is none
	wanted      []Node
	wantedSince time.Time
	retryAt     time.Time // zero unless the last move was incomplete
	retryAfter  time.Duration
}

// due says whether the shares should now be evened out over wanted, or ended if that is empty.
// A beginning or an end that the load decides has waited already.
func (b *imbalance) due(now time.Time, current shares, wanted []Node, byLoad bool) bool {
	if current.compare(current.even(wanted)) == 0 {
		*b = imbalance{}
		return false
	}
	if reversed := (len(wanted) == 0) != (len(b.wanted) == 0); reversed && !b.retryAt.IsZero() {
		b.retryAt = now
		b.retryAfter = 0
	}
	if b.since.IsZero() || !slices.Equal(wanted, b.wanted) {
		b.wanted = wanted
		b.wantedSince = now
	}
	if b.since.IsZero() {
		b.since = now
	}
	if byLoad && !b.retryAt.IsZero() {
		return !now.Before(b.retryAt)
	}
	if len(current) == 0 || len(wanted) == 0 {
		return byLoad || now.Sub(b.wantedSince) >= settleAfter
	}
	return now.Sub(b.since) >= evenAfter
}

// tried notes whether a move has taken some buckets, or all.
func (b *imbalance) tried(some, all bool) {
	if all {
		*b = imbalance{}
		return
	}
	if some {
		b.retryAfter = 0
	}
	b.retryAfter = min(max(2*b.retryAfter, retryAfter), maxRetryAfter)
	b.retryAt = time.Now().Add(b.retryAfter)
}

// tendShares has the master replace the nodes that no longer serve, and even out the shares.
func (s *Service) tendShares(ctx context.Context) {
	own := s.message()
	if own.Master.ID != s.cfg.Self.ID || !own.Serves || !own.Spreads && len(own.Shares) == 0 {
		s.imbalance = imbalance{}
		return
	}
	lost, sure := s.findLost(ctx, own.Shares.nodes())
	voters, allowed := s.candidates(lost)
	wanted := s.wanted(own, voters, allowed)
	byLoad := allowed && s.cfg.OneGroup()
	switch {
	case !sure:
	case len(lost) > 0:
		s.amend(ctx, own, own.Shares.without(lost, voters))
	case s.imbalance.due(time.Now(), own.Shares, wanted, byLoad):
		s.imbalance.tried(s.move(ctx, own, own.Shares.even(wanted), byLoad))
	}
}

// wanted returns the nodes that should have shares.
func (s *Service) wanted(own message, voters []Node, allowed bool) []Node {
	if !allowed || s.cfg.OneGroup() && own.Capacity == 0 {
		return nil
	}
	return voters
}

// amend replaces the shares and tells the other nodes. It does nothing if the register has
// changed since own was read, because next is then outdated.
func (s *Service) amend(ctx context.Context, own message, next shares) {
	if s.message().Master == own.Master {
		s.adopt(Master{own.Master.Node, own.Master.Epoch + 1}, next)
		s.exchange(ctx, s.cfg.Others())
	}
}

// findLost has all other nodes check the given ones, and returns those that nobody finds serving.
// sure is false if too few have answered, as when this node is being cut off.
func (s *Service) findLost(ctx context.Context, nodes []Node) (lost []Node, sure bool) {
	heard := func(n Node) bool { return n == s.cfg.Self || s.servedWithin(n, vouchFor) }
	suspects := slices.DeleteFunc(nodes, heard)
	if len(suspects) == 0 {
		return nil, true
	}
	others := s.cfg.Others()
	asked := slices.Clone(others)
	for _, n := range suspects {
		if !slices.ContainsFunc(others, func(other Node) bool { return other.ID == n.ID }) {
			asked = append(asked, n)
		}
	}
	inquiry := s.message()
	inquiry.Suspects = suspects
	answers := s.send(ctx, asked, inquiry)
	var serving []Node
	for _, m := range answers {
		serving = append(serving, m.Heard...)
	}
	for _, n := range serving {
		s.sight(sighting{node: n, serves: true, spreads: true})
	}
	lost = slices.DeleteFunc(slices.Clone(suspects), func(n Node) bool { return slices.Contains(serving, n) })
	// Either a majority has answered, counting this node, or every node that it takes for alive.
	sure = 2*(len(answers)+1) > len(asked)+1 || len(answers) >= len(others)
	return lost, sure && s.eligible()
}

// witness calls the nodes that the master has not heard from, and returns those that serve.
func (s *Service) witness(ctx context.Context, suspects []Node) (serving []Node) {
	if slices.Contains(suspects, s.cfg.Self) && s.eligible() {
		serving = append(serving, s.cfg.Self)
	}
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	others := slices.DeleteFunc(slices.Clone(suspects), func(n Node) bool { return n.ID == s.cfg.Self.ID })
	for _, m := range s.exchange(ctx, others) {
		if m.Serves {
			serving = append(serving, m.From)
		}
	}
	return serving
}

// candidates returns the voters that serve and are not lost, ordered by name.
// allowed is false if any serving node has spreading turned off.
func (s *Service) candidates(lost []Node) (voters []Node, allowed bool) {
	s.sight(s.message().sighting())
	allowed = true
	for _, seen := range s.recentSightings() {
		if !seen.serves || slices.Contains(lost, seen.node) {
			continue
		}
		allowed = allowed && seen.spreads
		if s.cfg.Votes(seen.node.ID) {
			voters = append(voters, seen.node)
		}
	}
	slices.SortFunc(voters, compareNodes)
	return voters, allowed
}

// sharesAfter returns the shares for the epoch in which the master is replaced. own is this node's
// state before that. The old master loses its buckets in the same epoch, so no client is switched twice.
func (s *Service) sharesAfter(own message) shares {
	lost := []Node{own.Master.Node}
	voters, allowed := s.candidates(lost)
	switch {
	case own.Master.Epoch == 0:
		return own.Shares.even(s.wanted(own, voters, allowed))
	case len(own.Shares) == 0:
		return nil
	}
	return own.Shares.without(lost, voters)
}

func (m message) sighting() sighting {
	return sighting{node: m.From, serves: m.Serves, spreads: m.Spreads, pollers: m.Pollers, load: m.Load}
}

func (s *Service) sight(seen sighting) {
	seen.at = time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sightings[seen.node.ID] = seen
}

func (s *Service) servedWithin(n Node, d time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := s.sightings[n.ID]
	return seen.node == n && seen.serves && time.Since(seen.at) < d
}

// recentSightings returns the sightings that are younger than downAfter, and deletes the others.
func (s *Service) recentSightings() (recent []sighting) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, seen := range s.sightings {
		if time.Since(seen.at) < downAfter {
			recent = append(recent, seen)
		} else {
			delete(s.sightings, id)
		}
	}
	return recent
}
