package clientio

import (
	"errors"
	"time"
)

// errSlow is why a client that does not read was cut off.
var errSlow = errors.New("client does not read its replies")

// reserve takes the memory for n more bytes of backlog; o.mu is held. At the limit it waits for
// the client to read, however long that takes. While memory is short it waits too, but then
// the client must read something within the timeout.
func (o *output) reserve(n int) error {
	var shortSince time.Time
	for o.err == nil {
		mayGrow := o.pending+n <= o.limitNow() || o.stuckSending()
		if mayGrow && o.account.buffers.TryKeep(int64(n), int64(o.pending)) {
			return nil
		}
		if int64(o.pending) <= min(o.account.queued.Load()/queueShare, int64(o.limit)) {
			o.account.Charge(int64(n))
			return nil
		}
		switch {
		case !mayGrow:
			shortSince = time.Time{}
		case shortSince.IsZero():
			shortSince = time.Now()
		case min(time.Since(shortSince), o.account.notReading()) >= o.timeout:
			o.cutOff()
			return o.err
		}
		o.awaitChange(stuckAfter)
	}
	return o.err
}

func (o *output) limitNow() int {
	if o.shared.Load() {
		return min(o.limit, unreadLarge)
	}
	return o.limit
}

// stuckSending says that the client has stopped reading and has more to send. It may read only
// after that, so to wait for it could be a deadlock.
func (o *output) stuckSending() bool {
	a := o.account
	if o.restricted() || a.notReading() < stuckAfter {
		return false
	}
	inMulti := a.queued.Load() > 0
	behindMessage := o.shared.Load() && !a.reading.Load() // a command waits for the writer
	return inMulti || behindMessage || o.raw == nil || readable(o.raw)
}

// restricted says that the limit and the timeout apply even while there is memory.
func (o *output) restricted() bool {
	c := o.account.conn
	return c.Interrupted() || c.unauthenticated.Load()
}

// cutOff ends the connection; o.mu is held.
func (o *output) cutOff() {
	if o.err == nil {
		o.err = errSlow
		o.slow()
		Abort(o.conn)
	}
}

// awaitChange is o.changed.Wait with a time limit, since neither new input nor freed memory
// signals it.
func (o *output) awaitChange(limit time.Duration) {
	timer := time.AfterFunc(limit, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.changed.Broadcast()
	})
	defer timer.Stop()
	o.waiting.Store(true)
	defer o.waiting.Store(false)
	o.changed.Wait()
}

// awaitRead waits for a while until no more than so many bytes are left for the client, or it
// is stuck in sending, and says whether either is so. An error means that it was cut off.
func (o *output) awaitRead(most int, patience time.Duration) (ready bool, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	deadline := time.Now().Add(patience)
	for o.pending > most && o.err == nil && !o.stuckSending() {
		left := time.Until(deadline)
		if left <= 0 {
			return false, nil
		}
		o.awaitChange(min(left, stuckAfter))
	}
	return true, o.err
}
