package leader

import "sync"

// maxPolls is how many consumers a replica remembers at least.
const maxPolls = 1 << 15

// Polls implements kv.PollTimes. It is safe for concurrent use, and its zero value is empty.
type Polls struct {
	mu           sync.Mutex
	newer, older map[uint64]int64
}

// Record notes a consumer's poll.
func (p *Polls) Record(consumer uint64, logTime int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.newer == nil || len(p.newer) == maxPolls {
		p.newer, p.older = map[uint64]int64{}, p.newer
	}
	p.newer[consumer] = logTime
}

// Last returns the time of a consumer's last poll, or 0.
func (p *Polls) Last(consumer uint64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(p.newer[consumer], p.older[consumer])
}
