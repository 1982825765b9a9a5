package sentinel

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"shardkv/internal/version"
)

const (
	// holdLimit ends a hold that no change of the register follows.
	holdLimit = time.Second
	// amendWithin is how long after the start of a hold its clients may still be told to move.
	amendWithin = 600 * time.Millisecond
	// leaveWithin is how long a hold outlasts that news, so that clients close their connections first.
	leaveWithin = 500 * time.Millisecond
)

// move gives clients other masters although theirs still serve, and reports whether all have moved.
//
// Some clients close their busy connections when they learn of another master, and repeat the commands
// there. So the nodes first hold their writes. If the move is optional, a bucket stays where
// it is unless that has left it with no write in flight.
func (s *Service) move(ctx context.Context, own message, next shares, optional bool) (complete bool) {
	from := own.Shares.masters(own.Master.Node)
	to := next.masters(own.Master.Node)
	moving := slices.DeleteFunc(shares{}.freeBuckets(), func(bucket byte) bool { return from[bucket] == to[bucket] })
	var unsafe []byte
	if len(moving) > 0 && s.cfg.Version() >= version.HeldMoves {
		unsafe = s.holdEverywhere(ctx, moving)
	}
	if !optional || len(unsafe) == 0 {
		s.amend(ctx, own, next)
		return true
	}
	for _, bucket := range unsafe {
		to[bucket] = from[bucket]
	}
	if *to != *from {
		s.amend(ctx, own, to.shares())
	}
	return false
}

// holdEverywhere has all nodes hold the writes of some buckets, and returns those that are unsafe to move.
// A node that does not answer might tell its subscribers after the hold, which makes all of them unsafe.
func (s *Service) holdEverywhere(ctx context.Context, moving []byte) (unsafe []byte) {
	start := time.Now()
	request := s.message()
	request.Hold = moving
	var local sync.WaitGroup
	local.Go(func() { unsafe = s.hold(moving) })
	others := s.cfg.Others()
	answers := s.send(ctx, others, request)
	local.Wait()
	if len(answers) < len(others) || time.Since(start) > amendWithin {
		return moving
	}
	for _, m := range answers {
		unsafe = append(unsafe, m.Unsafe...)
	}
	return unsafe
}

// hold is this node's part of that. It need be neither the old master nor the new one: an answer that
// crosses the event makes go-redis switch back and forth, and can leave it a connection to an earlier master.
func (s *Service) hold(moving []byte) (unsafe []byte) {
	ctx, release := context.WithCancel(context.Background())
	time.AfterFunc(holdLimit, release)
	var held [buckets]bool
	for _, bucket := range moving {
		held[bucket] = true
	}
	s.mu.Lock()
	s.release = release
	for client, p := range s.pollers {
		if bucket := bucketOf(client); held[bucket] && p.repeats > 0 { // It would learn of the move after the hold.
			held[bucket] = false
			unsafe = append(unsafe, byte(bucket))
		}
	}
	s.mu.Unlock()
	for _, client := range s.cfg.HoldWrites(ctx, func(client netip.Addr) bool { return held[bucketOf(client)] }) {
		unsafe = append(unsafe, byte(bucketOf(client)))
	}
	return unsafe
}
