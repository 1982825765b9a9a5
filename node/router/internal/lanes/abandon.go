package lanes

import "slices"

// abandon answers the commands of a segment whose time is up. Those that are in no batch
// yet are taken out: they were certainly not executed. Of the others nobody knows. A batch
// that nobody waits for any more is given up. The next one has a higher number, and once
// that is executed the group refuses the old one. unknown says that some were in a batch.
func (q *queue) abandon(s *segment) (unknown bool) {
	q.mu.Lock()
	out := false
	for _, o := range s.ops {
		switch o.state {
		case waiting:
			o.state, o.reply, out = done, q.set.dispatcher.Explain(q.reason, q.shard).Reply(), true
		case flying:
			o.state, o.reply, unknown = abandoned, doubtReply, true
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
	return unknown
}

// takeOut removes the answered commands from those that wait.
func (q *queue) takeOut() {
	kept := q.waiting[:0]
	for _, o := range q.waiting {
		if o.state == waiting {
			kept = append(kept, o)
		}
	}
	clear(q.waiting[len(kept):])
	q.waiting = kept
}

// giveUp ends the batch if every command of it was abandoned.
func (q *queue) giveUp() next {
	for _, o := range q.batch {
		if o.state != abandoned {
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
	gone := func(o *op) bool { return o.seg.call.caller.Err() != nil }
	if !slices.ContainsFunc(q.batch, gone) {
		return
	}
	blank := emptyWrite(q.shard, q.set.dispatcher.Keys())
	q.commands = slices.Clone(q.commands) // An earlier attempt may still read them.
	for i, o := range q.batch {
		if i > 0 && o.seg == q.batch[i-1].seg { // A wide segment is executed whole or not at all.
			o.blanked = q.batch[i-1].blanked
		} else {
			o.blanked = gone(o)
		}
		if o.blanked {
			q.commands[i] = blank
		}
	}
}
