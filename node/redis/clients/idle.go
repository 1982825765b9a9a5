package clients

import (
	"sync"
	"time"
)

const idleCheckEvery = 500 * time.Millisecond

// idleCheck looks for idle clients while there is a timeout.
type idleCheck struct {
	mu      sync.Mutex
	timeout time.Duration
	timer   *time.Timer // nil while no check is due
}

// SetIdleTimeout has clients closed that are silent for so long; 0 = never.
func (r *Registry) SetIdleTimeout(timeout time.Duration) {
	r.idle.mu.Lock()
	defer r.idle.mu.Unlock()
	r.idle.timeout = timeout
	if timeout > 0 && r.idle.timer == nil {
		r.idle.timer = time.AfterFunc(idleCheckEvery, r.closeIdle)
	}
}

// IdleTimeout returns what SetIdleTimeout has set.
func (r *Registry) IdleTimeout() time.Duration {
	r.idle.mu.Lock()
	defer r.idle.mu.Unlock()
	return r.idle.timeout
}

func (r *Registry) closeIdle() {
	r.idle.mu.Lock()
	defer r.idle.mu.Unlock()
	if r.idle.timeout == 0 {
		r.idle.timer = nil
		return
	}
	for _, c := range r.All() {
		switch {
		case c.Subscribed(), c.Monitoring.Load(), c.Blocked.Load() != nil, c.IO.Silence() < r.idle.timeout:
		case c.IO.Backlog() > 0:
			c.IO.Abort()
		default:
			c.IO.Interrupt() // A command that arrives just now still gets its reply.
		}
	}
	r.idle.timer.Reset(idleCheckEvery)
}
