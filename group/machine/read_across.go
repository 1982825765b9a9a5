package machine

import (
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
)

// readAcross executes a read such as MGET on several shards. It is refused as Locked unless all
// are served here, and its sender then runs it as a transaction.
func (v *View) readAcross(r Reader, c kv.Command, total *kv.Lookups) (Code, kv.Reply) {
	where, one := v.config.Map(), c
	for i, key := range c.Args {
		one.Args = c.Args[i : i+1]
		if s := where.Of(key); v.Accepts(s) != OK || v.Closed(s) || v.readMeetsLock(r, s, one) {
			return Locked, kv.Reply{}
		}
	}
	keys := v.groupRows(r)
	reply, _ := keys.lookups.Exec(keys, c, v.clock)
	total.Add(keys.lookups)
	v.noteRead(&c)
	return OK, reply
}

// Mark returns the position behind the view's last write.
func (v *View) Mark() wave.Mark { return v.history.End() }

// ReadSince is ReadCounted for a part of a wave.SpanningRead, whose reply must have been the same
// ever since a mark. The code Expired says that the mark is too old for its keys, and Locked that
// the read needs a transaction.
func (v *View) ReadSince(r Reader, s shard.ID, c kv.Command, since wave.Mark, total *kv.Lookups) (Code, kv.Reply) {
	if code := v.Accepts(s); code != OK {
		return code, kv.Reply{}
	}
	where := v.config.Map()
	for _, key := range c.Keys() {
		locked := !v.txns.Empty() && v.txns.Blocks(kv.Key{DB: c.DB, Name: string(key)}, false)
		if locked || v.Accepts(where.Of(key)) != OK {
			return Locked, kv.Reply{}
		}
		if v.Closed(where.Of(key)) {
			return Locked, kv.Reply{}
		}
	}
	if !v.history.KeysUnchanged(since, where, c.Keys()) {
		return Expired, kv.Reply{}
	}
	keys := v.groupRows(r)
	reply, _ := keys.lookups.Exec(keys, c, v.clock)
	if keys.metExpired {
		return Locked, kv.Reply{} // An expiry enters the history only once its rows are deleted.
	}
	total.Add(keys.lookups)
	v.noteRead(&c)
	return OK, reply
}

// groupRows is the kv.View of all shards that a group serves.
type groupRows struct {
	view       *View
	rows       rows
	lookups    kv.Lookups
	metExpired bool // a key or a field that is still stored
	room       [88]byte
}

func (v *View) groupRows(r Reader) *groupRows {
	g := &groupRows{view: v}
	g.rows = rows{r: r, row: g.room[:0]}
	return g
}

func (g *groupRows) of(key []byte) *rows {
	s := g.view.config.Map().Of(key)
	g.rows.shard, g.rows.birth, g.rows.gens = s, g.view.shards[s].birth, g.view.shards[s].gens
	return &g.rows
}

func (g *groupRows) Get(db uint8, key []byte) (kv.Value, bool) {
	v := g.view
	value, found := g.of(key).Get(db, key)
	g.metExpired = g.metExpired || kv.Expired(value, v.clock) || value.FieldTimes().Due(v.clock)
	v.upkeep.report(v.version, db, key, value)
	return value, found
}

func (g *groupRows) Element(db uint8, key []byte, header kv.Value, sub []byte) ([]byte, bool) {
	return g.of(key).Element(db, key, header, sub)
}

func (g *groupRows) Elements(db uint8, key []byte, header kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	g.of(key).Elements(db, key, header, r, fn)
}
