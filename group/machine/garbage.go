package machine

import (
	"slices"

	"shardkv/internal/shard"
	"shardkv/migrate"
)

// Garbage returns the prefixes of rows of copies that left, ascending: what a
// background deletion may take, at any time later too, since a copy never comes
// back under its birth. r must not be older than v; copies born after v are
// left alone.
func Garbage(r Seeker, v *View) [][]byte {
	var dead [][]byte
	for _, kind := range rowKinds {
		births(r, kind.tag, func(s shard.ID, birth uint64, first []byte) {
			if v.obsolete(kind.tag, s, birth) {
				dead = append(dead, slices.Clone(first[:prefixLen]))
			}
		})
	}
	slices.SortFunc(dead, slices.Compare)
	return dead
}

// obsolete says whether rows belong to neither the present nor a later copy or journal.
func (v *View) obsolete(tag byte, s shard.ID, birth uint64) bool {
	switch h, num := v.Shard(s), migrate.BirthNum(birth); {
	case num > v.config.Num:
		return false
	case tag == journalRow:
		return num != h.Num || h.Status != migrate.Leaving && h.Status != migrate.BePulling
	case h.Status == migrate.Pulling && num == migrate.BirthNum(h.Birth):
		return birth < h.Birth // it may have restarted since v
	}
	return !v.holds(s, birth)
}

func (v *View) holds(s shard.ID, birth uint64) bool {
	return int(s) < len(v.shards) && v.shards[s].status != migrate.Absent && v.shards[s].birth == birth
}
