package socket

import (
	"sync"

	"shardkv/internal/aio"
)

// leastParts is how many writes are worth the two calls that sharing takes.
const leastParts = 3

// batcher makes the calls of a process that write to many sockets.
type batcher struct {
	mu      sync.Mutex
	context aio.Context   // 0 where the kernel has no such call, which then takes nothing
	hold    func(uintptr) // add, made once

	parts  []Part
	next   int // the first of them that has not been looked at
	list   []*aio.Write
	writes [MaxParts]aio.Write
	events [MaxParts]aio.Event
}

var theBatcher = sync.OnceValue(newBatcher)

func newBatcher() *batcher {
	b := new(batcher)
	b.hold = b.add
	if context, err := aio.Open(MaxParts); err == nil {
		b.context = context
	}
	return b
}

// WriteTogether writes to several sockets with one system call, as much as each takes at once;
// the caller keeps to MaxParts and MaxBytes. What is left of a part then, which may be all, is
// the caller's to write in the usual way; so it learns of errors too.
func WriteTogether(parts []Part) {
	if bare && len(parts) >= leastParts {
		theBatcher().write(parts)
	}
}

func (b *batcher) write(parts []Part) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.parts, b.next, b.list = parts, 0, b.list[:0]
	b.holdRest()
	b.parts = nil
}

// holdRest makes the call from within Control of every socket: one that was closed meanwhile
// would leave its descriptor, and so its reply, to the next client.
func (b *batcher) holdRest() {
	for b.next < len(b.parts) {
		if b.next++; b.parts[b.next-1].To.Control(b.hold) == nil {
			return
		}
	}
	if len(b.list) > 0 {
		b.call()
	}
}

// add takes the descriptor of the part that was looked at last.
func (b *batcher) add(fd uintptr) {
	i := b.next - 1
	b.writes[i] = aio.NewWrite(fd, b.parts[i].Left, 0)
	b.writes[i].Tag = uint64(i)
	b.list = append(b.list, &b.writes[i])
	b.holdRest()
}

// call writes the list, as far as the kernel and the sockets take it.
func (b *batcher) call() {
	left := b.context.SubmitNow(b.list)
	for wait := false; left > 0; wait = true { // Linux has ended them all; a sandbox may not have
		n, err := b.context.Reap(b.events[:left], wait)
		if err != nil {
			b.giveUp()
			return
		}
		for _, e := range b.events[:n] {
			written, _ := e.Outcome()
			b.parts[e.Tag].Left = b.parts[e.Tag].Left[written:]
		}
		left -= n
	}
}

// giveUp ends a call whose outcome cannot be had. No later call is taken, since it would find
// its events.
func (b *batcher) giveUp() {
	for i := range b.parts {
		b.parts[i].Lost = len(b.parts[i].Left) > 0
	}
	b.context.Close()
	b.context = 0
}
