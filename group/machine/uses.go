package machine

import "shardkv/internal/kv"

// useFunc is told of a key that a command has used.
type useFunc func(db uint8, key []byte)

// OnUse has functions told of the keys that commands use in caches: applied by entries, and read,
// from any goroutine, by reads. Walks and backups use none. The functions must not keep the key.
func (m *Machine) OnUse(applied, read func(db uint8, key []byte)) {
	m.used = applied
	m.readUsed = read
	m.view = nil
}

// OnStored has a function told of the new size of each key that is written to a cache. It must not keep the key.
func (m *Machine) OnStored(fn func(db uint8, key []byte, size int64)) { m.stored = fn }

// noteUse reports a key that an entry writes.
func (m *Machine) noteUse(db uint8, key []byte) {
	if m.used != nil {
		m.used(db, key)
	}
}

// noteCommand reports the keys of a logged command, which need not write them.
func (m *Machine) noteCommand(c *kv.Command) {
	if m.hasCaches && m.used != nil {
		m.used.reportKeys(c)
	}
}

func (v *View) tracksUse(db uint8) bool { return v.Cache(db).Allowance > 0 && v.used != nil }

// noteRead reports the keys of a read.
func (v *View) noteRead(c *kv.Command) {
	if v.tracksUse(c.DB) {
		v.used.reportKeys(c)
	}
}

// noteLoad reports a key that a transaction has read.
func (v *View) noteLoad(key kv.Key) {
	if v.tracksUse(key.DB) {
		v.used(key.DB, []byte(key.Name))
	}
}

// reportKeys leaves out the commands that only describe a key, as Redis does.
func (f useFunc) reportKeys(c *kv.Command) {
	if c.NoTouch {
		return
	}
	switch c.Op.Spec().Name {
	case "exists", "type", "ttl", "pttl", "expiretime", "pexpiretime", "object", "memory", "upkeep":
		return
	}
	for _, key := range c.Keys() {
		f(c.DB, key)
	}
}
