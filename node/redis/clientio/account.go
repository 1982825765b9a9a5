package clientio

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/local/budget"
)

// queueProgress is how much a queued transaction must grow for its client not to count as
// stalled. Otherwise a trickle of commands could keep others waiting for ever.
const queueProgress = 16 << 10

// queueAhead is what a transaction takes for its next commands when it must wait for memory.
// Otherwise thousands of them would take turns, one command at a time.
const queueAhead = 16 << 10

// Most clients send a whole transaction before they read its first reply. The replies to
// the commands of a largeQueue fill the socket, and take a queueShare of its memory at most.
const (
	largeQueue = 1 << 20
	queueShare = 16
)

// Account is one connection's part of the memory budget. Any goroutine may call Charge,
// Release, Change, Held and Queued.
type Account struct {
	conn    *Conn
	buffers *budget.Lease // of the Clients pool
	work    *budget.Lease
	ctx     context.Context // ends waits for memory
	stop    context.CancelFunc
	evicted sync.Once

	commands atomic.Int64 // between MULTI and EXEC; -1 outside
	queued   atomic.Int64 // bytes between MULTI and EXEC
	dequeued int64        // and of those that have ended in this batch
	spare    int64        // taken for the open MULTI, and not yet used
	marked   int64        // queued at the last progress of the input

	// Times are those of Pool.now.
	progress atomic.Int64 // of the input
	reading  atomic.Bool  // the connection waits for input
	writing  atomic.Int64 // since when it waits for the client to read; 0 if it does not
	active   atomic.Int64 // when bytes last moved in either direction, or a wait for the client began
}

func (a *Account) init(c *Conn) {
	b := c.pool.config.Budget
	a.conn, a.buffers, a.work = c, b.Clients.Lease(a), b.Work.Lease(a)
	a.commands.Store(-1)
	a.ctx, a.stop = context.WithCancel(context.Background())
}

// Work returns the lease for the connection's transactions and replies. Conn.Reply gives
// back what it writes, and Conn.EndBatch the rest.
func (a *Account) Work() *budget.Lease { return a.work }

// Grow implements resp.Memory.
func (a *Account) Grow(n int64, wait bool) bool {
	ok := a.buffers.TryGrow(n)
	if !wait {
		return ok
	}
	if !ok {
		reading := a.reading.Swap(false) // this wait is not the client's fault
		ok = a.buffers.Grow(a.ctx, n) == nil
		if ok && hasGivenUp(a.conn.output.raw, input{}) {
			a.conn.Abort()
			ok = false
		}
		a.active.Store(a.conn.pool.now())
		defer a.reading.Store(reading)
	}
	a.progress.Store(a.conn.pool.now())
	return ok
}

// Arrived implements resp.Memory.
func (a *Account) Arrived() { a.active.Store(a.conn.pool.now()) }

// Progress implements resp.Memory.
func (a *Account) Progress() { a.progress.Store(a.conn.pool.now()) }

// BeginQueue notes a MULTI.
func (a *Account) BeginQueue() { a.commands.Store(0) }

// Queued returns the size of the open MULTI. Outside of one, commands is -1.
func (a *Account) Queued() (commands, bytes int64) { return a.commands.Load(), a.queued.Load() }

// Queue takes memory for a command of a MULTI. While it waits, the client's further commands
// stay in the socket. It returns false if the connection ends.
func (a *Account) Queue(n int64) bool {
	more := max(n-a.spare, 0)
	if !a.buffers.TryGrow(more) {
		more += queueAhead
		if !a.Grow(more, true) {
			return false
		}
	}
	a.spare += more - n
	a.queued.Add(n)
	a.commands.Add(1)
	return true
}

// Dequeue ends a MULTI. Its memory is given back with the batch, in which it is executed.
func (a *Account) Dequeue() {
	a.dequeued += a.queued.Swap(0) + a.spare
	a.spare = 0
	a.marked = 0
	a.commands.Store(-1)
}

func (a *Account) endBatch() {
	a.work.Release()
	if a.dequeued > 0 {
		a.buffers.Shrink(a.dequeued)
		a.buffers.Yield()
		a.dequeued = 0
	}
}

// Keep takes bytes that are held from now on, or returns a budget.Refusal.
func (a *Account) Keep(n int64) error { return a.buffers.Keep(n) }

// Charge accounts for bytes that are held from now on and cannot wait.
func (a *Account) Charge(n int64) { a.buffers.Charge(n) }

// Release gives them back.
func (a *Account) Release(n int64) { a.buffers.Shrink(n) }

// Change accounts for a buffer that has grown by n bytes, or shrunk.
func (a *Account) Change(n int64) {
	if n > 0 {
		a.Charge(n)
	} else {
		a.Release(-n)
	}
}

// Held returns the bytes that the connection holds.
func (a *Account) Held() int64 { return a.buffers.Held() + a.work.Held() }

// beginInput notes that the commands so far are executed, and that the next are awaited.
func (a *Account) beginInput() {
	now, queued := a.conn.pool.now(), a.queued.Load()
	if queued == 0 {
		a.buffers.Yield()
	}
	if queued == 0 || queued >= a.marked+queueProgress || a.marked == 0 {
		a.marked = queued
		a.progress.Store(now)
	}
	a.active.Store(now)
	a.reading.Store(true)
}

// awaitInput notes that the client is blocked.
func (a *Account) awaitInput() {
	a.progress.Store(a.conn.pool.now())
	a.reading.Store(true)
}

func (a *Account) endInput() { a.reading.Store(false) }

func (a *Account) beginOutput() {
	now := a.conn.pool.now()
	a.active.Store(now)
	a.writing.Store(now)
}

func (a *Account) endOutput() {
	a.progress.Store(a.conn.pool.now())
	a.writing.Store(0)
}

// notReading returns how long a part of the backlog has waited for the client.
func (a *Account) notReading() time.Duration {
	since := a.writing.Load()
	if since == 0 {
		return 0
	}
	return time.Duration(a.conn.pool.now() - since)
}

// Stalled implements budget.Client.
func (a *Account) Stalled() time.Duration {
	since := a.writing.Load()
	if a.queued.Load() > largeQueue { // its client is judged by what it sends
		since = 0
	}
	if since == 0 && a.reading.Load() {
		since = a.progress.Load()
	}
	if since == 0 {
		return 0
	}
	return time.Duration(a.conn.pool.now() - since)
}

// Evict implements budget.Client.
func (a *Account) Evict() {
	a.evicted.Do(func() {
		a.conn.pool.config.Evicted.Inc() // before its client can notice
		a.conn.Abort()
		a.conn.ended()
	})
}

// Reply writes replies that were made together, and then gives their memory back. What was
// not taken when they were made is charged meanwhile.
func (c *Conn) Reply(replies ...kv.Reply) {
	work, size := c.Account.work, int64(0)
	for i := range replies {
		size += int64(replies[i].Footprint())
	}
	work.Charge(max(size-work.Held(), 0))
	for i := range replies {
		c.Writer.Reply(replies[i])
	}
	work.Shrink(size)
}

// Discard gives back the memory of replies that the client does not want.
func (c *Conn) Discard(replies ...kv.Reply) {
	work := c.Account.work
	for i := range replies {
		work.Shrink(min(int64(replies[i].Footprint()), work.Held()))
	}
}
