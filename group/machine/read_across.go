package machine

import "shardkv/internal/kv"

// readAcross executes a read such as MGET on several shards. It is refused as Locked unless all
// are served here, and its sender then runs it as a transaction.
func (v *View) readAcross(r Reader, c kv.Command, total *kv.Lookups) (Code, kv.Reply) {
	where, one := v.config.Map(), c
	for i, key := range c.Args {
		one.Args = c.Args[i : i+1]
		if s := where.Of(key); v.Accepts(s) != OK || v.readMeetsLock(r, s, one) {
			return Locked, kv.Reply{}
		}
	}
	keys := &groupRows{view: v, rows: rows{r: r}}
	reply, _ := keys.lookups.Exec(keys, c, v.clock)
	total.Add(keys.lookups)
	v.noteRead(&c)
	return OK, reply
}

// groupRows is the kv.View of all shards that a group serves.
type groupRows struct {
	view    *View
	rows    rows
	lookups kv.Lookups
}

func (g *groupRows) of(key []byte) *rows {
	s := g.view.config.Map().Of(key)
	g.rows.shard, g.rows.birth, g.rows.gens = s, g.view.shards[s].birth, g.view.shards[s].gens
	return &g.rows
}

func (g *groupRows) Get(db uint8, key []byte) (kv.Value, bool) { return g.of(key).Get(db, key) }

func (g *groupRows) Element(db uint8, key []byte, header kv.Value, sub []byte) ([]byte, bool) {
	return g.of(key).Element(db, key, header, sub)
}

func (g *groupRows) Elements(db uint8, key []byte, header kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	g.of(key).Elements(db, key, header, r, fn)
}
