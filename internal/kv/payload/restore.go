package payload

import (
	"shardkv/internal/kv"
	"shardkv/internal/rdb"
)

// openEnded stands for a stream's header until that is loaded, which is after the entries.
var openEnded = [][]byte{[]byte("stream"), []byte("18446744073709551615-18446744073709551615"), []byte("0-0"), []byte("0")}

// restore executes a kv.Restore.
func restore(s *kv.Stage) kv.Reply {
	r, ok := kv.ReadRestore(s.Args)
	if !ok || r.Form == kv.RestorePayload && s.InLog() {
		return s.Fail(kv.TextBadItem)
	}
	if s.OpenAny(s.DB, r.Key).Exists() && !r.Replace {
		return s.Fail("BUSYKEY Target key name already exists.")
	}
	expireAt := s.AtLeast(r.TTL, 0, "ERR Invalid TTL value, must be >= 0")
	if r.Absolute {
		expireAt = s.ToLog(expireAt)
	} else if expireAt != 0 {
		expireAt += s.Now
	}
	if expireAt < 0 {
		s.Fail("ERR invalid expire time in 'restore' command")
	}
	if r.Form == kv.RestoreRefused {
		s.Fail(string(r.Body[0]))
	}
	if s.Failed() {
		return kv.Reply{}
	}
	c := s.Replace(r.Key, r.Type)
	if !fill(c, r) {
		return s.Fail(textBadData)
	}
	c.ExpireAt = expireAt
	if kv.Expired(c.Value, s.Now) || !c.Exists() {
		c.Clear()
	} else {
		c.Notify(kv.EventRestore)
	}
	return kv.ReplyOK
}

func absoluteExpiry(s *kv.Stage) int64 {
	r, _ := kv.ReadRestore(s.Args)
	if !r.Absolute {
		return 0
	}
	return s.Int(r.TTL)
}

func fill(c *kv.Collection, r kv.Restore) bool {
	if r.Type == kv.Stream {
		c.Load(openEnded)
	}
	if r.Form == kv.RestorePayload {
		_, err := rdb.Decode(r.Body[0], func(item [][]byte) error {
			if !add(c, item) {
				return errStop
			}
			return nil
		})
		return err == nil
	}
	for _, arg := range r.Body {
		item, ok := kv.ReadItem(arg)
		if !ok || !add(c, item) {
			return false
		}
	}
	return true
}

// add refuses a member or a field that the key has already.
func add(c *kv.Collection, item [][]byte) bool {
	ok, before := true, c.Len
	switch {
	case c.IsString():
		c.WriteAt(c.StringSize(), item[0])
	case c.Type == kv.Hash && kv.Expired(kv.Value{ExpireAt: c.Stage.ToLog(rdb.FieldExpiry(item))}, c.Stage.Now):
	default:
		ok = c.Load(item) && (c.Len > before || c.Type == kv.Stream)
	}
	return ok && !c.Stage.Failed()
}
