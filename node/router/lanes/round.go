package lanes

import (
	"slices"
	"sync"

	"shardkv/internal/shard"
	"shardkv/node/router/reads"
	"shardkv/node/router/segment"
)

// roundState is the memory of a round, used again unless some of it was left behind
// in a batch.
type roundState struct {
	call    segment.Call
	ops     []segment.Op
	segs    []segment.Segment
	last    map[shard.ID]*segment.Segment
	ready   []*segment.Segment
	held    []*segment.Segment // until their shard is fenced
	targets []target
	inWave  bool               // one of the targets leaves with the next wave
	stale   []*segment.Segment // reads that this node's replicas may answer as they stand
	large   []*segment.Segment // reads that the connection must send alone
	spare   int64              // bytes set aside for them and not used
	client  reads.Client
	class   class      // of all its writes
	wide    []shard.ID // the shards of all keys, if it is a wide batch
}

// target is an outbox of writes or a queue of reads that a round has put something into.
type target interface {
	Claim() bool
	Start()
	SendOnce(by segment.Sender)
}

// maxPooledOps is the length of the round whose memory is used again.
const maxPooledOps = 64

var roundStates = sync.Pool{New: func() any { return new(roundState) }}

// allocate gives a round n empty commands.
func (r *roundState) allocate(n int) {
	r.ops = slices.Grow(r.ops, n)[:n]
	r.segs = slices.Grow(r.segs, n)
}

// recycle ends the use of a roundState whose segments are all finished.
func (r *roundState) recycle() {
	clear(r.ops) // a message that is still being handed out may point here
	if len(r.ops) > maxPooledOps {
		return
	}
	clear(r.segs)
	clear(r.last)
	clear(r.ready)
	clear(r.targets)
	clear(r.stale)
	r.ops, r.segs, r.ready, r.targets, r.stale = r.ops[:0], r.segs[:0], r.ready[:0], r.targets[:0], r.stale[:0]
	r.wide = nil
	r.call.Notify = nil
	r.call.Replies = nil
	r.call.Caller = nil
	roundStates.Put(r)
}

// link puts a command behind the earlier ones that were linked with the same shard, which is usually
// its own. single says that it need not look for any.
func (r *roundState) link(o *segment.Op, id shard.ID, single bool, read segment.ReadState) {
	write := o.Cmd.IsWrite()
	var last *segment.Segment
	if !single {
		if r.last == nil {
			r.last = make(map[shard.ID]*segment.Segment)
		}
		last = r.last[id]
	}
	if last != nil && last.Write == write {
		last.Add(o)
		return
	}
	r.segs = r.segs[:len(r.segs)+1] // within its capacity: others point into it
	s := &r.segs[len(r.segs)-1]
	s.Shard = o.Shard
	s.Write = write
	s.Add(o)
	r.call.Add(s, last)
	if last == nil {
		s.Read = read // Reads behind a write go without it, since a stale replica would not show the write.
		r.ready = append(r.ready, s)
	}
	if !single {
		r.last[id] = s
	}
}

func (r *roundState) addWrites(o *writeOutbox) {
	if o != nil {
		r.addTarget(o)
	}
}

func (r *roundState) addReads(q *reads.Queue) {
	if q != nil {
		r.addTarget(q)
		r.inWave = r.inWave || q.InWave()
	}
}

func (r *roundState) addTarget(t target) {
	if !slices.Contains(r.targets, t) {
		r.targets = append(r.targets, t)
	}
}

// kick starts senders for the outboxes that were given something.
func (r *roundState) kick() {
	// All are claimed first, so that the round's reads are in one wave.
	r.targets = slices.DeleteFunc(r.targets, func(t target) bool { return !t.Claim() })
	for _, t := range r.targets {
		t.Start()
	}
}

// shardsOf returns the shards that the batch of a segment may write, that of its lane first.
func (r *roundState) shardsOf(s *segment.Segment) []shard.ID {
	if r.wide != nil {
		return slices.Clone(r.wide)
	}
	return []shard.ID{s.Shard}
}
