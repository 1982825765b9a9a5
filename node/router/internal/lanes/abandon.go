package lanes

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
			o.kick(writing)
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
