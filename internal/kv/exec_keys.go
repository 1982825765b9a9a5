package kv

import "bytes"

func (x call) mget() Reply {
	items, size := make([]Reply, len(x.Args)), 0
	for i, key := range x.Args {
		if v, found := x.lookup(key); found && v.IsString() {
			if size += int(v.StringSize()); size <= x.Limits.Reply.Bytes {
				items[i] = x.whole(key, v)
			}
		}
		if items[i].Kind == Error {
			return items[i]
		}
		if size > x.Limits.Reply.Bytes {
			return ErrorReply(x.Limits.Reply.Text)
		}
		if x.allowed.limits() && size > int(x.allowed) {
			return ErrorReply(textNoRoom)
		}
	}
	return Reply{Kind: Array, Items: items}
}

func (x call) mset() (Reply, []Write) {
	writes := make([]Write, 0, len(x.Args)/2)
	for i := 0; i+1 < len(x.Args); i += 2 {
		writes = append(writes, Write{DB: x.DB, Key: x.Args[i], Value: Value{Data: x.Args[i+1]}, Events: EventSet.list()})
	}
	return ReplyOK, writes
}

// fewKeys is up to where looking for a key in a list beats a map.
const fewKeys = 16

func (x call) del() (Reply, []Write) {
	var writes []Write
	var gone map[string]struct{}
	if len(x.Args) > fewKeys {
		gone = make(map[string]struct{}, len(x.Args))
	}
	for _, key := range x.Args {
		if _, found := x.lookup(key); !found || deleted(writes, gone, key) {
			continue
		}
		writes = append(writes, Write{DB: x.DB, Key: key, Delete: true, Events: EventDel.list()})
		if gone != nil {
			gone[string(key)] = struct{}{}
		}
	}
	return IntReply(int64(len(writes))), writes
}

// deleted says whether an earlier key of the same command was this one.
func deleted(writes []Write, gone map[string]struct{}, key []byte) bool {
	if gone != nil {
		_, is := gone[string(key)]
		return is
	}
	for _, w := range writes {
		if bytes.Equal(w.Key, key) {
			return true
		}
	}
	return false
}

func (x call) exists() Reply {
	n := int64(0)
	for _, key := range x.Args {
		if _, found := x.lookup(key); found {
			n++
		}
	}
	return IntReply(n)
}

func (x call) expire() (Reply, []Write) {
	o, text := parseExpireOptions(x.command())
	if text != "" {
		return ErrorReply(text), nil
	}
	at, ok := x.logTime(o.expiry)
	if !ok {
		return ErrorReply(expireText(x.Op)), nil
	}
	key := x.Args[0]
	old, found := x.lookup(key)
	if !found || !o.holds(old.ExpireAt, at) {
		return IntReply(0), nil
	}
	return IntReply(1), x.putUntil(key, old, max(at, 0)) // before the epoch is past, too
}

// holds says whether the conditions let an expiry (0 = none) be replaced.
func (o condition) holds(current, at int64) bool {
	switch {
	case o.nx && current != 0, o.xx && current == 0:
		return false
	case o.gt && (current == 0 || at <= current): // no expiry counts as infinite
		return false
	case o.lt && current != 0 && at >= current:
		return false
	}
	return true
}

func (x call) ttl() Reply {
	v, found := x.lookup(x.Args[0])
	if !found {
		return IntReply(-2)
	}
	if v.ExpireAt == 0 {
		return IntReply(-1)
	}
	ms := x.ToWall(v.ExpireAt)
	if x.Op == OpTTL || x.Op == OpPTTL {
		ms = v.ExpireAt - x.Now
	}
	if x.Op == OpTTL || x.Op == OpExpireTime {
		ms = roundSeconds(ms)
	}
	return IntReply(ms)
}

// roundSeconds is that of Redis, without its overflow at the end of time.
func roundSeconds(ms int64) int64 { return ms/1000 + (ms%1000+500)/1000 }

func (x call) persist() (Reply, []Write) {
	old, found := x.lookup(x.Args[0])
	if !found || old.ExpireAt == 0 {
		return IntReply(0), nil
	}
	old.ExpireAt = 0
	return IntReply(1), x.store(x.Args[0], old)
}

func (x call) typeOf() Reply {
	if v, found := x.lookup(x.Args[0]); found {
		return StatusReply(v.Type.String())
	}
	return replyNone
}

func (x call) msetNX() (Reply, []Write) {
	for i := 0; i < len(x.Args); i += 2 {
		if _, found := x.lookup(x.Args[i]); found {
			return IntReply(0), nil
		}
	}
	_, writes := x.mset()
	return IntReply(1), writes
}
