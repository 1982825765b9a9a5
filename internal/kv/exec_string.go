package kv

import "shardkv/internal/version"

func (x call) get() Reply {
	v, found := x.lookup(x.Args[0])
	if !v.IsString() {
		return replyWrongType
	}
	if !found {
		return Reply{}
	}
	return x.whole(x.Args[0], v)
}

func (x call) set() (Reply, []Write) {
	key, data := x.Args[0], x.Args[1]
	if len(x.Args) == 2 { // the command of all commands: nothing to read
		return ReplyOK, x.put(key, data, 0)
	}
	o, text := parseOptions(x.Op, x.Args[2:])
	if text != "" {
		return ErrorReply(text), nil
	}
	at, ok := x.logTime(o.expiry)
	if !ok {
		return ErrorReply(expireText(x.Op)), nil
	}
	reply := ReplyOK
	var old Value
	var found bool
	if o.nx || o.xx || o.get || o.keepTTL || o.compare.given() {
		old, found = x.lookup(key)
	}
	if o.get {
		if !old.IsString() {
			return replyWrongType, nil
		}
		if reply = (Reply{}); found {
			reply = x.whole(key, old)
		}
		if reply.Kind == Error {
			return reply, nil
		}
	}
	holds := found && !o.nx || !found && !o.xx
	if holds {
		holds, text = x.compare(key, old, found, o.compare)
	}
	if text != "" {
		return ErrorReply(text), nil
	}
	if !holds {
		if o.get {
			return reply, nil
		}
		return Reply{}, nil
	}
	return reply, x.replace(key, data, old, o, at)
}

// replace stores a value with the expiry that the options ask for. at is the log time of o.expiry.
func (x call) replace(key, data []byte, old Value, o options, at int64) []Write {
	switch {
	case o.expiry.unit != noExpire:
		return x.setUntil(key, data, at)
	case o.keepTTL:
		return x.put(key, data, old.ExpireAt)
	}
	return x.put(key, data, 0)
}

func (x call) setEx() (Reply, []Write) {
	e, text := parseExpire(x.command())
	if text != "" {
		return ErrorReply(text), nil
	}
	at, ok := x.logTime(e)
	if !ok {
		return ErrorReply(expireText(x.Op)), nil
	}
	return ReplyOK, x.setUntil(x.Args[0], x.Args[2], at)
}

func (x call) setNX() (Reply, []Write) {
	if _, found := x.lookup(x.Args[0]); found {
		return IntReply(0), nil
	}
	return IntReply(1), x.put(x.Args[0], x.Args[1], 0)
}

func (x call) getSet() (Reply, []Write) {
	old := x.get()
	if old.Kind == Error {
		return old, nil
	}
	return old, x.put(x.Args[0], x.Args[1], 0)
}

func (x call) getEx() (Reply, []Write) {
	if _, _, text := splitOptions(x.Op, x.Args[1:]); text != "" {
		return ErrorReply(text), nil
	}
	old, found := x.lookup(x.Args[0])
	if !old.IsString() {
		return replyWrongType, nil
	}
	if !found {
		return Reply{}, nil
	}
	o, text := parseOptions(x.Op, x.Args[1:])
	if text != "" {
		return ErrorReply(text), nil
	}
	at, ok := x.logTime(o.expiry)
	if !ok {
		return ErrorReply(expireText(x.Op)), nil
	}
	reply := x.whole(x.Args[0], old)
	switch {
	case reply.Kind == Error:
	case o.expiry.unit != noExpire:
		return reply, x.putUntil(x.Args[0], old, at)
	case o.persist && old.ExpireAt != 0:
		old.ExpireAt = 0
		return reply, setEvents(x.store(x.Args[0], old), EventPersist.list()...)
	}
	return reply, nil
}

func (x call) getDel() (Reply, []Write) {
	old := x.get()
	if old.Kind != Bulk {
		return old, nil
	}
	return old, x.remove(x.Args[0])
}

func (x call) append() (Reply, []Write) {
	key, data := x.Args[0], x.Args[1]
	old, found := x.lookup(key)
	if !old.IsString() {
		return replyWrongType, nil
	}
	reply := IntReply(old.StringSize() + int64(len(data)))
	if found && len(data) == 0 && x.Version < version.ChangeStream {
		return reply, nil
	} else if found && len(data) == 0 { // for its event
		return reply, x.store(key, old)
	}
	return x.patch(key, old, old.StringSize(), data, reply)
}

func (x call) strLen() Reply {
	v, _ := x.lookup(x.Args[0])
	if !v.IsString() {
		return replyWrongType
	}
	return IntReply(v.StringSize())
}

func (x call) getRange() Reply {
	r, text := parseRange(x.command())
	if text != "" {
		return ErrorReply(text)
	}
	v, _ := x.lookup(x.Args[0])
	if !v.IsString() {
		return replyWrongType
	}
	first, last := clampRange(r.start, r.end, v.StringSize())
	if r.reversed() || first > last {
		return replyEmpty
	}
	return x.slice(x.Args[0], v, first, last+1)
}

func (x call) setRange() (Reply, []Write) {
	key, data := x.Args[0], x.Args[2]
	offset, text := parseOffset(x.command(), x.Limits.String)
	if text != "" {
		return ErrorReply(text), nil
	}
	old, _ := x.lookup(key)
	if !old.IsString() {
		return replyWrongType, nil
	}
	if len(data) == 0 {
		return IntReply(old.StringSize()), nil
	}
	return x.patch(key, old, offset, data, IntReply(max(old.StringSize(), offset+int64(len(data)))))
}
