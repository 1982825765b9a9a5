package wake

import (
	"context"
	"sync/atomic"
	"time"
)

// Timeouts gives contexts to calls that are too many and too short for a timer each: those
// that begin within a short time share one. The zero value is ready to use.
type Timeouts struct{ newest atomic.Pointer[timeout] }

type timeout struct {
	ctx    context.Context
	cancel context.CancelFunc // not called: the deadline or the parent ends it
	until  time.Time          // from then on too little is left of it
}

// Context returns the context of what begins now. It ends between least and most from now, or
// with parent. All calls of one Timeouts pass the same arguments.
func (l *Timeouts) Context(parent context.Context, least, most time.Duration) context.Context {
	if t := l.newest.Load(); t != nil && time.Until(t.until) > 0 {
		return t.ctx
	}
	now := time.Now()
	t := &timeout{until: now.Add(most - least)}
	t.ctx, t.cancel = context.WithDeadline(parent, now.Add(most))
	l.newest.Store(t)
	return t.ctx
}
