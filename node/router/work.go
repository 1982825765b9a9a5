package router

import (
	"slices"
	"sync"

	"shardkv/internal/shard"
	"shardkv/node/router/internal/delivery"
)

// work is the memory of a stretch, used again unless some of it was left behind
// in a batch.
type work struct {
	call    call
	ops     []op
	segs    []segment
	last    map[shard.ID]*segment
	ready   []*segment
	held    []*segment // until their shard is fenced
	touched []touch
	stale   []*segment // reads that this node's replicas may answer as they stand
	large   []*segment // reads that the connection must send alone
	spare   int64      // bytes set aside for them and not used
	wrote   bool

	windows map[shard.GID]int // bytes that its large writes take of each group's window
}

// touch is an outbox that was given something of a kind.
type touch struct {
	outbox *outbox
	kind   kind
}

// Kick implements delivery.Kicker.
func (t touch) Kick() { t.outbox.kick(t.kind) }

// kicker returns nil if nothing was touched.
func (t touch) kicker() delivery.Kicker {
	if t.outbox == nil {
		return nil
	}
	return t
}

// maxPooledOps is the length of the stretch whose memory is used again.
const maxPooledOps = 64

var works = sync.Pool{New: func() any { return new(work) }}

// newWork has n empty commands.
func newWork(n int, notify chan struct{}) *work {
	w := works.Get().(*work)
	w.call.notify, w.ops, w.segs = notify, slices.Grow(w.ops, n)[:n], slices.Grow(w.segs, n)
	return w
}

// recycle ends the use of a work whose segments are all finished.
func (w *work) recycle() {
	clear(w.ops) // a message that is still being handed out may point here
	if len(w.ops) > maxPooledOps {
		return
	}
	clear(w.segs)
	clear(w.last)
	clear(w.ready)
	clear(w.touched)
	clear(w.stale)
	w.ops, w.segs, w.ready, w.touched, w.stale = w.ops[:0], w.segs[:0], w.ready[:0], w.touched[:0], w.stale[:0]
	w.call.notify, w.call.replies, w.wrote = nil, nil, false
	works.Put(w)
}

// link puts a command behind the earlier ones of its shard.
func (w *work) link(o *op, id shard.ID, single, readOnly bool) {
	write := o.cmd.IsWrite()
	w.wrote = w.wrote || write
	var last *segment
	if !single {
		if w.last == nil {
			w.last = make(map[shard.ID]*segment)
		}
		last = w.last[id]
	}
	if last != nil && last.write == write {
		last.add(o)
		return
	}
	w.segs = w.segs[:len(w.segs)+1] // within its capacity: others point into it
	s := &w.segs[len(w.segs)-1]
	s.call, s.shard, s.write = &w.call, id, write
	s.readOnly = readOnly && !write && last == nil // behind a write it would not show it
	s.hot = o.hot && last == nil
	s.add(o)
	if last != nil {
		last.next = s
	} else {
		w.ready = append(w.ready, s)
	}
	if !single {
		w.last[id] = s
	}
}

func (w *work) touch(t touch) {
	if t.outbox != nil && !slices.Contains(w.touched, t) {
		w.touched = append(w.touched, t)
	}
}

// kick starts senders for the outboxes that were given something.
func (w *work) kick() {
	for _, t := range w.touched {
		t.outbox.kick(t.kind)
	}
}
