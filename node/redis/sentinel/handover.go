package sentinel

import (
	"context"
	"net/netip"
	"slices"
	"time"
)

// handOverRounds bounds the exchanges of HandOver. It needs two, unless other nodes stop at the same time.
const handOverRounds = 4

// HandOver gives this node's clients other masters, and tells all nodes that answer. From then on this
// node is never chosen and evicts nobody, but it still tells clients where to go.
// It reports whether Sentinel clients may be connected here that now have another master.
func (s *Service) HandOver(ctx context.Context) bool {
	if !s.hasBeenMaster() || !s.Serves() {
		s.resigned.Store(true)
		return false
	}
	// The hold comes first, since any node may replace one that has resigned.
	current := s.currentMasters()
	_, others := s.prepare(ctx, bucketsWhere(func(bucket int) bool { return current[bucket].ID == s.cfg.Self.ID }), false)
	s.resigned.Store(true)
	for range handOverRounds {
		sent := s.message()
		answers := s.send(ctx, others, sent)
		others = nil // A silent node delays only one round.
		var serving []Node
		stopping := []Node{s.cfg.Self}
		for _, m := range answers {
			others = append(others, m.From)
			if m.Serves {
				serving = append(serving, m.From)
			} else {
				stopping = append(stopping, m.From)
			}
		}
		if len(serving) == 0 {
			return false
		}
		s.replace(stopping, serving)
		if s.message().Master == sent.Master {
			break
		}
	}
	return true
}

// JustSentAway says whether this node was a client's master until at most two seconds ago.
func (s *Service) JustSentAway(client netip.Addr) bool {
	bucket := bucketOf(client)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.events.former[bucket].ID == s.cfg.Self.ID && time.Now().Before(s.events.remindAt[bucket])
}

// replace takes the stopping nodes out of the register, if it names any of them.
func (s *Service) replace(stopping, serving []Node) {
	own := s.message()
	master := own.Master.Node
	if slices.Contains(stopping, master) {
		master = s.preferred(serving)
	}
	next := own.Shares
	if len(next) > 0 {
		voters := slices.DeleteFunc(slices.Clone(serving), func(n Node) bool { return !s.cfg.Votes(n.ID) })
		next = next.without(stopping, voters)
	}
	if master != own.Master.Node || next.compare(own.Shares) != 0 {
		s.adopt(Master{master, own.Master.Epoch + 1}, next)
	}
}
