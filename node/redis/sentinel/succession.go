package sentinel

import (
	"context"
	"slices"
	"time"
)

// abdicate has the master name a better one, if there has been one for followAfter.
func (s *Service) abdicate(ctx context.Context) {
	old := s.message().Master
	if old.ID != s.cfg.Self.ID {
		s.outranked = time.Time{}
		return
	}
	switch better := s.betterMaster(); {
	case better == "":
		s.outranked = time.Time{}
	case s.outranked.IsZero():
		s.outranked = time.Now()
	case time.Since(s.outranked) >= followAfter:
		answers := s.exchange(ctx, []Node{{ID: better}})
		if len(answers) == 0 {
			s.outranked = time.Time{} // A broken link says nothing against this node.
		} else if m := answers[0]; m.Serves && m.Master == old {
			s.prepare(ctx, s.currentMasters().changedIn(m.Shares.masters(m.From)), false)
			s.adopt(Master{m.From, old.Epoch + 1}, m.Shares)
			s.exchange(ctx, s.cfg.Others())
		}
	}
}

// betterMaster returns the id of the only group's leader if that is another node,
// or of a voter if this node is none. Otherwise it returns "".
func (s *Service) betterMaster() string {
	if leader := s.cfg.Leader(); leader != "" && leader != s.cfg.Self.ID {
		return leader
	}
	if s.cfg.Votes(s.cfg.Self.ID) {
		return ""
	}
	if voters, _ := s.candidates(nil); len(voters) > 0 {
		return voters[0].ID
	}
	return ""
}

// elect replaces the master old, unless another node still hears it or knows a newer one.
func (s *Service) elect(ctx context.Context, old Master) {
	s.electing.Do("", func() (any, error) {
		others := slices.DeleteFunc(s.cfg.Others(), func(n Node) bool { return n.ID == old.ID })
		answers := s.exchange(ctx, others)
		if len(others) > 0 && len(answers) <= len(others)/2 {
			return nil, nil
		}
		own := s.message()
		if next, ok := s.successor(old, append(answers, own)); ok {
			s.adopt(next, s.sharesAfter(own))
			s.exchange(ctx, others)
		}
		return nil, nil
	})
}

// successor returns the master after old, given what the nodes say. ok is false if old is to stay.
func (s *Service) successor(old Master, all []message) (next Master, ok bool) {
	var serving []Node
	for _, m := range all {
		if m.Master != old || m.Serves && m.Vouches {
			return Master{}, false
		}
		if m.Serves {
			serving = append(serving, m.From)
		}
	}
	if len(serving) == 0 {
		return Master{}, false
	}
	return Master{s.preferred(serving), old.Epoch + 1}, true
}

// preferred returns the best master among some nodes: the only group's leader, or else the first voter by name.
func (s *Service) preferred(serving []Node) Node {
	slices.SortFunc(serving, compareNodes)
	leader := s.cfg.Leader()
	best := slices.IndexFunc(serving, func(n Node) bool { return n.ID == leader })
	if best < 0 {
		best = slices.IndexFunc(serving, func(n Node) bool { return s.cfg.Votes(n.ID) })
	}
	return serving[max(best, 0)]
}
