package lanes

import (
	"slices"

	"shardkv/node/router/segment"
)

// abandon answers the commands of a segment whose time is up. Those that are in no batch
// yet are taken out: they were certainly not executed. Of the others nobody knows. A batch
// that nobody waits for any more is given up. The next one has a higher number, and once
// that is executed the group refuses the old one. unknown says that some were in the batch with the number seq.
func (q *queue) abandon(s *segment.Segment) (seq uint64, unknown bool) {
	q.mu.Lock()
	seq = q.seq
	out := false
	for _, o := range s.Ops {
		switch o.State {
		case waiting:
			o.State, o.Reply, out = done, q.set.dispatcher.Explain(q.reason, q.shard).Reply(), true
		case flying:
			o.State, o.Reply, unknown = abandoned, doubtReply, true
		}
	}
	if out {
		q.takeOut()
	}
	next := q.giveUp()
	q.mu.Unlock()
	if next == again {
		if o := q.set.routeWrite(q); o != nil {
			o.Kick()
		}
	}
	return seq, unknown
}

// takeOut removes the answered commands from those that wait.
func (q *queue) takeOut() {
	kept := q.waiting[:0]
	for _, o := range q.waiting {
		if o.State == waiting {
			kept = append(kept, o)
		}
	}
	clear(q.waiting[len(kept):])
	q.waiting = kept
}

// giveUp ends the batch if every command of it was abandoned.
func (q *queue) giveUp() next {
	for _, o := range q.batch {
		if o.State != abandoned {
			return rest
		}
	}
	if len(q.batch) == 0 {
		return rest
	}
	q.batch, q.commands = nil, nil     // the attempt on its way may still read them
	routedAlready := q.state == routed // it lies in an outbox or with the pacer
	next := q.goOn()
	if routedAlready {
		q.state = routed
		return rest
	}
	return next
}

// blankAbandoned takes the writes of clients that have hung up out of a batch in doubt, which is repeated
// for the sake of the others. Empty writes keep their places, so the replies line up whichever
// copy the group executes.
func (q *queue) blankAbandoned() {
	gone := func(o *segment.Op) bool { return o.Seg.Call.Caller.Err() != nil }
	if !slices.ContainsFunc(q.batch, gone) {
		return
	}
	blank := emptyWrite(q.shard, q.set.dispatcher.Keys())
	q.commands = slices.Clone(q.commands) // An earlier attempt may still read them.
	for i, o := range q.batch {
		if i > 0 && o.Seg == q.batch[i-1].Seg { // A wide segment is executed whole or not at all.
			o.Blanked = q.batch[i-1].Blanked
		} else {
			o.Blanked = gone(o)
		}
		if o.Blanked {
			q.commands[i] = blank
		}
	}
}
