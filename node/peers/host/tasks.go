package host

import (
	"context"
	"sync"
)

// Tasks runs goroutines that Close waits for.
type Tasks struct {
	Ctx context.Context // ends with Close

	cancel context.CancelFunc
	mu     sync.Mutex // orders Go and Close
	wg     sync.WaitGroup
}

// NewTasks returns Tasks that run nothing yet.
func NewTasks() *Tasks {
	t := &Tasks{}
	t.Ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Go runs f, unless Close was called. The caller may hold any lock.
func (t *Tasks) Go(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.Ctx.Err() != nil {
		return false
	}
	t.wg.Go(f)
	return true
}

// Close ends Ctx and waits.
func (t *Tasks) Close() {
	t.mu.Lock()
	t.cancel()
	t.mu.Unlock()
	t.wg.Wait()
}
