package sentinel

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/version"
)

// Some subscribers of the events close their busy connections when they learn of another master, and repeat
// the commands there. So a planned change has three steps: the nodes take a census of their clients,
// they hold the writes of the subscribers that move, and the next epoch ends the hold.
const (
	// holdLimit ends a hold that no change of the register follows.
	holdLimit = time.Second
	// amendWithin is how long after the start of a hold its clients may still be told to move.
	amendWithin = 600 * time.Millisecond
	// leaveWithin is how long a hold outlasts that news, so that clients close their connections first.
	leaveWithin = 500 * time.Millisecond
)

// Clients is what a move needs of a *clients.Registry.
type Clients interface {
	Census(channels []string) (subscribed, connected, blocked []netip.Addr)
	HoldWrites(ctx context.Context, held []netip.Addr, outcome func(netip.Addr) (moved, here bool)) (writing []netip.Addr)
}

// census describes the addresses of clients. It has at most one for each connection or poller.
type census map[netip.Addr]traits

type traits uint8

const (
	subscribes traits = 1 << iota // to the events
	connects                      // for data
	writes                        // It has a blocked pop, or a write that has outlasted a hold.
	polls                         // It would learn of a move after the hold.
)

func (c census) add(t traits, clients ...netip.Addr) {
	for _, client := range clients {
		c[client] |= t
	}
}

// move gives clients other masters although theirs still serve. If it is optional, it leaves
// the buckets that are unsafe to move. It reports whether any have moved, and whether all have.
func (s *Service) move(ctx context.Context, own message, next shares, optional bool) (some, all bool) {
	from := own.Shares.masters(own.Master.Node)
	to := next.masters(own.Master.Node)
	moving := from.changedIn(to)
	ready, _ := s.prepare(ctx, moving, optional)
	if len(ready) < len(moving) {
		for _, bucket := range ready {
			from[bucket] = to[bucket]
		}
		next = own.Shares // The epoch is raised even so, which ends the hold.
		if len(ready) > 0 {
			next = from.shares()
		}
	}
	s.amend(ctx, own, next)
	return len(ready) > 0, len(ready) == len(moving)
}

// prepare has all nodes hold the subscribers of some buckets. It returns the buckets that may now move,
// which are all unless the move is optional, and the other nodes except those that were silent.
func (s *Service) prepare(ctx context.Context, moving []int, optional bool) (ready []int, others []Node) {
	others = s.cfg.Others()
	if len(moving) == 0 || s.cfg.Version() < version.HeldMoves {
		return moving, others
	}
	start := time.Now()
	found, answered := s.askAll(ctx, others, nil)
	if optional {
		if len(answered) < len(others) || time.Since(start) > amendWithin {
			return nil, answered // A slow node might tell its subscribers after the hold.
		}
		moving = found.safe(moving)
	}
	var held []netip.Addr
	for client, t := range found {
		if t&subscribes != 0 && slices.Contains(moving, bucketOf(client)) {
			held = append(held, client)
		}
	}
	if len(held) == 0 || len(answered) == 0 {
		return moving, answered
	}
	ctx, cancel := context.WithTimeout(ctx, amendWithin)
	defer cancel()
	after, holding := s.askAll(ctx, answered, held)
	if !optional {
		return moving, answered
	}
	if len(holding) < len(answered) || ctx.Err() != nil {
		return nil, answered
	}
	for client, t := range after {
		if t&subscribes != found[client]&subscribes { // It is not held, or is subscribing again.
			after.add(subscribes|writes, client)
		}
	}
	return after.safe(moving), answered
}

// askAll has this node and others run takeCensus, and joins the results.
func (s *Service) askAll(ctx context.Context, others []Node, held []netip.Addr) (all census, answered []Node) {
	request := s.message()
	request.WantsCensus = true
	request.Hold = held
	local := make(chan census)
	go func() { local <- s.takeCensus(held) }()
	answers := s.send(ctx, others, request)
	all = <-local
	for _, m := range answers {
		answered = append(answered, m.From)
		for client, t := range m.Census {
			all.add(t, client)
		}
	}
	return all, answered
}

// safe returns the buckets in which nobody polls, and no subscriber has a write in flight.
// A subscriber without a connection for data may have one from another address, which is not held.
func (c census) safe(moving []int) []int {
	var unsafe [buckets]bool
	for client, t := range c {
		if t&polls != 0 || t&subscribes != 0 && t != subscribes|connects {
			unsafe[bucketOf(client)] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(moving), func(bucket int) bool { return unsafe[bucket] })
}

// takeCensus describes this node's clients, after it has begun to hold those that are given.
func (s *Service) takeCensus(held []netip.Addr) census {
	c := census{}
	if len(held) > 0 {
		c.add(writes, s.hold(held)...)
	}
	subscribed, connected, blocked := s.cfg.Clients().Census(switchChannels)
	c.add(subscribes, subscribed...)
	c.add(connects, connected...)
	c.add(writes, blocked...)
	s.mu.Lock()
	defer s.mu.Unlock()
	for client, p := range s.pollers {
		if p.repeats > 0 {
			c.add(polls, client)
		}
	}
	return c
}

// hold keeps clients from writing until the next epoch. This node need be neither their old master nor their new one: an
// answer that crosses the event makes go-redis switch back and forth, and can leave it a connection to an earlier master.
func (s *Service) hold(held []netip.Addr) (writing []netip.Addr) {
	before := s.currentMasters()
	adopted := s.adopted.Next()
	ctx, release := context.WithTimeout(context.Background(), holdLimit)
	go func() {
		defer release()
		if wake.Await(ctx, adopted, holdLimit) && *s.currentMasters() != *before {
			wake.Sleep(ctx, leaveWithin)
		}
	}()
	return s.cfg.Clients().HoldWrites(ctx, held, func(client netip.Addr) (moved, here bool) {
		bucket := bucketOf(client)
		now := s.currentMasters()[bucket]
		return now.Addr != before[bucket].Addr, now.ID == s.cfg.Self.ID
	})
}

func (s *Service) currentMasters() *masters {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.masters
}
