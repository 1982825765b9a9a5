package kv

import "shardkv/internal/version"

// Lookups counts the keys that reads found and did not find. A missing element of a
// collection that exists is a hit, as in Redis.
type Lookups struct {
	Hits, Misses int64
	DB           uint8
	Next         *Lookups // those in another database, which is rare
}

// Exec is like the function Exec, and counts the lookups of a command that only reads.
func (l *Lookups) Exec(v View, c Command, now int64) (Reply, []Write) {
	return l.ExecIn(Env{Version: version.Latest, Now: now}, v, c)
}

// ExecIn is Exec in an Env.
func (l *Lookups) ExecIn(e Env, v View, c Command) (Reply, []Write) {
	if !c.IsWrite() && c.DB != FunctionDB {
		e.lookups = l
	}
	return e.Exec(v, c)
}

// Add adds other to l, unless l is nil.
func (l *Lookups) Add(other Lookups) {
	for part := &other; part != nil; part = part.Next {
		l.count(part.DB, part.Hits, part.Misses)
	}
}

func (l *Lookups) count(db uint8, hits, misses int64) {
	if l == nil || hits+misses == 0 {
		return
	}
	for l.DB != db && l.Hits+l.Misses > 0 {
		if l.Next == nil {
			l.Next = new(Lookups)
		}
		l = l.Next
	}
	l.DB = db
	l.Hits += hits
	l.Misses += misses
}
