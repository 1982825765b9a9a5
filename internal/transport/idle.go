package transport

import (
	"maps"
	"time"
)

// closeIdle closes the links that are no longer used, until Close. Otherwise each
// broadcast would leave a connection to every node, which the kernel probes each second.
func (t *Transport) closeIdle() {
	tick := time.NewTicker(idleAfter)
	defer tick.Stop()
	for {
		select {
		case <-t.ctx.Done():
			return
		case <-tick.C:
		}
		t.mu.Lock()
		slots := maps.Clone(t.peers)
		t.mu.Unlock()
		for _, s := range slots {
			if l := s.takeIdle(); l != nil {
				l.close()
			}
		}
	}
}

// takeIdle removes the link and returns it, if it has been unused since the last call.
func (s *peerSlot) takeIdle() *link {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, used := s.link, s.used
	s.used = false
	if l == nil || used || s.calls.Load() > 0 || l.asks != nil && len(l.asks.slots) > 0 {
		return nil
	}
	s.link = nil
	return l
}
