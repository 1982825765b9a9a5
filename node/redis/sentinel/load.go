package sentinel

import "shardkv/node/redis/sentinel/demand"

// weighLoad measures this node's load, and has the master take a step of its decision.
func (s *Service) weighLoad() {
	if own := s.message(); own.Master.Epoch == 0 || !own.Spreads || !s.cfg.OneGroup() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.decision = demand.Decision{}
		return
	}
	usage := s.cfg.Usage()
	load := usage.Since(s.usage)
	s.usage = usage
	var others []demand.Load
	for _, seen := range s.recentSightings() {
		if seen.node.ID != s.cfg.Self.ID {
			others = append(others, seen.load)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load = load
	if s.master.ID == s.cfg.Self.ID {
		s.decision = s.decision.Step(load, others)
	}
}

// followDecision copies the master's decision, so that its successor goes on with it.
// A master that has restarted gets it back with the register.
func (s *Service) followDecision(m message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if m.Master.Epoch > s.master.Epoch || m.Master == s.master && m.From.ID == s.master.ID {
		s.decision = demand.Decision{Capacity: m.Capacity}
	}
}
