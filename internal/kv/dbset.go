package kv

import (
	"iter"
	"math/bits"
)

// DBSet is a set of databases, with a bit for each.
type DBSet [4]uint64

// DBSetOf returns the set of some databases.
func DBSetOf(dbs ...uint8) (s DBSet) {
	for _, db := range dbs {
		s.Add(db)
	}
	return s
}

// FirstDatabases returns the set of those that clients call 0 to n-1.
func FirstDatabases(n int) (s DBSet) {
	for number := range n {
		s.Add(DBOf(number))
	}
	return s
}

// Add adds a database.
func (s *DBSet) Add(db uint8) { s[db/64] |= 1 << (db % 64) }

// Has says whether a database is in the set.
func (s DBSet) Has(db uint8) bool { return s[db/64]>>(db%64)&1 != 0 }

// Union returns the databases of both sets.
func (s DBSet) Union(other DBSet) DBSet {
	for i := range s {
		s[i] |= other[i]
	}
	return s
}

// Without returns the databases that the other set lacks.
func (s DBSet) Without(other DBSet) DBSet {
	for i := range s {
		s[i] &^= other[i]
	}
	return s
}

// High returns the databases above FunctionDB.
func (s DBSet) High() DBSet { return s.Without(DBSet{1<<(FunctionDB+1) - 1}) }

// All yields the databases in ascending order.
func (s DBSet) All() iter.Seq[uint8] {
	return func(yield func(uint8) bool) {
		for i, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(uint8(64*i + bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}

// Intersect returns the databases that are in both sets.
func (s DBSet) Intersect(other DBSet) DBSet { return s.Without(s.Without(other)) }

// FilledBy returns those of the databases to which some commands may add data.
func (s DBSet) FilledBy(cmds []Command) (filled DBSet) {
	if s == (DBSet{}) {
		return s
	}
	for i := range cmds {
		if db, ok := cmds[i].Fills(); ok && s.Has(db) {
			filled.Add(db)
		}
	}
	return filled
}
