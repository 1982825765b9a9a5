package machine

import (
	"iter"
	"slices"

	"shardkv/group/databases"
	"shardkv/internal/kv"
	"shardkv/internal/logtime"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// held is what readers need of a migrate.Shard.
type held struct {
	status migrate.Status
	peer   shard.GID
	num    uint64
	birth  uint64
	gens   databases.Generations

	watched bool // it may have watch rows

	closed, wasClosed bool
	point             int64 // see standby.State.PointTime
}

// View is what a Machine stood for at one point of the log. It never changes
// and may be shared; its readers must read rows of that same point.
type View struct {
	gid      shard.GID
	epoch    uint64
	config   shard.Config
	repair   migrate.Repair
	version  version.Cluster
	clock    int64
	offset   logtime.Offset
	due      int64 // no key of a served shard expires before; 0 = none does
	barrier  uint64
	shards   []held
	journals map[shard.ID]migrate.Journal
	txns     txn.Table
	history  txn.History
	upkeep   upkeepFunc
	caches   cacheTotals
	feeds    *FeedView
	used     useFunc

	registered registeredShards
}

// GID returns the group.
func (v *View) GID() shard.GID { return v.gid }

// Epoch returns the epoch of the group; see shard.Group.
func (v *View) Epoch() uint64 { return v.epoch }

// Version returns the cluster version that the group's log has reached.
func (v *View) Version() version.Cluster { return v.version }

// Clock returns the log time, ms.
func (v *View) Clock() int64 { return v.clock }

// Num returns the number of the newest config taken.
func (v *View) Num() uint64 { return v.config.Num }

// Shards returns the number of shards of the cluster.
func (v *View) Shards() int { return len(v.shards) }

// Shard returns a shard without its epoch, cursor and journal; the zero value if there
// is no such shard.
func (v *View) Shard(s shard.ID) migrate.Shard {
	if int(s) >= len(v.shards) {
		return migrate.Shard{}
	}
	h := v.shards[s]
	return migrate.Shard{Status: h.status, Num: h.num, Birth: h.birth, Peer: h.peer}
}

// Accepts says whether the shard executes commands, as Step and Read judge it.
func (v *View) Accepts(s shard.ID) Code {
	if int(s) >= len(v.shards) {
		return Misrouted
	}
	return codeOf(v.shards[s].status)
}

// Ask returns the group to ask for a shard that is not served here, as far as this
// one knows: the one that it comes from or goes to, or its owner; 0 if none.
func (v *View) Ask(s shard.ID) shard.GID {
	if int(s) >= len(v.shards) || v.shards[s].status.Serves() {
		return 0
	}
	if h := v.shards[s]; h.status != migrate.Absent {
		return h.peer
	}
	if owner := v.config.Owners[s]; owner != v.gid {
		return owner
	}
	return 0 // another epoch of this group
}

// Refusal returns the reply to a batch for a shard that is not served here; its Code
// is OK if the shard is.
func (v *View) Refusal(s shard.ID) BatchReply {
	return BatchReply{Code: v.Accepts(s), Clock: v.clock, Ask: v.Ask(s)}
}

func codeOf(status migrate.Status) Code {
	switch {
	case status.Serves():
		return OK
	case status == migrate.Pulling:
		return Moving
	default:
		return WrongGroup
	}
}

// Read executes a command that does not write on a shard, at the view's clock.
func (v *View) Read(r Reader, s shard.ID, c kv.Command) (Code, kv.Reply) {
	return v.ReadCounted(r, s, c, nil)
}

// ReadCounted is Read, and adds the command's lookups to total unless that is nil.
func (v *View) ReadCounted(r Reader, s shard.ID, c kv.Command, total *kv.Lookups) (Code, kv.Reply) {
	if code := v.Accepts(s); code != OK {
		return code, kv.Reply{}
	}
	if c.Op == kv.OpGetRole {
		return OK, v.readRole(r, s)
	}
	if v.Closed(s) {
		return OK, closedReply(v.shards[s].point)
	}
	if c.Splittable() && !within(c, s, v.config.Map()) {
		return v.readAcross(r, c, total)
	}
	if v.readMeetsLock(r, s, c) {
		return Locked, kv.Reply{}
	}
	keys := v.rows(r, s)
	keys.version, keys.upkeep = v.version, v.upkeep
	c.Pageable = v.version >= version.PagedReplies
	reply, _ := keys.lookups.Exec(keys, c, v.clock)
	total.Add(keys.lookups)
	if keys.lookups.Hits > 0 {
		v.noteRead(&c)
	}
	if v.upkeep != nil && v.version >= version.SmallPages && c.WantsPages(keys, reply) {
		v.upkeep(c.DB, c.Args[0])
	}
	return OK, reply
}

// ReadPages is Read for a command with kv.FlagPages. It reads from r as the pages are taken.
func (v *View) ReadPages(r Reader, s shard.ID, c kv.Command) (Code, iter.Seq[kv.Page]) {
	if code := v.Accepts(s); code != OK {
		return code, nil
	}
	if v.Closed(s) || v.readMeetsLock(r, s, c) {
		return Locked, nil
	}
	v.noteRead(&c)
	return OK, kv.Pages(v.Keyspace(r, s), c, v.clock)
}

// ScanPosition returns the 48-bit position at which Walk finds a key.
func ScanPosition(key []byte) uint64 { return hash48(key) }

// keyReader is a Reader whose owner needs only the names from a walk.
type keyReader interface {
	// ScanKeys is Scan without the values, which may save reading them.
	ScanKeys(prefix, from []byte, fn func(row []byte) bool)
}

// Walk calls fn for the keys of a shard's database in the order of SCAN, beginning at a
// 48-bit position, and returns the position to go on at; done says that there
// is none. It looks at limit keys and at all further ones of the last one's
// hash, so that a position never falls between two keys. Expired keys are not
// shown. The slices are valid during the call only. Ask Accepts first: of a
// shard that is not served nothing is shown, and done is true.
// If r has a method ScanKeys, fn may get zero values.
func (v *View) Walk(r Reader, s shard.ID, db uint8, position uint64, limit int, fn func(key []byte, val kv.Value)) (next uint64, done bool) {
	if v.Accepts(s) != OK || position>>hashBits != 0 {
		return 0, true
	}
	done = true
	prefix := v.keyPrefix(s, db)
	from := appendHash(slices.Clone(prefix), position)
	seen, last := 0, uint64(0)
	within := func(row []byte) bool {
		h := placeHash(row[len(prefix):])
		if seen >= limit && h != last {
			next, done = h, false
			return false
		}
		last = h
		seen++
		return true
	}
	if keys, ok := r.(keyReader); ok && !v.mayHaveExpired(r, s) {
		keys.ScanKeys(prefix, from, func(row []byte) bool {
			if !within(row) {
				return false
			}
			fn(row[len(prefix)+hashLen:], kv.Value{})
			return true
		})
		return next, done
	}
	r.Scan(prefix, from, func(row, value []byte) bool {
		if !within(row) {
			return false
		}
		val, ok := readValue(r, row, value)
		if name := row[len(prefix)+hashLen:]; ok && !v.hides(db, name, val) {
			fn(name, val)
		}
		return ok
	})
	return next, done
}

// answers says whether the shard may be handed out for a pull of config num.
func (v *View) answers(s shard.ID, num uint64) migrate.Outcome {
	if int(s) >= len(v.shards) {
		return migrate.Invalid
	}
	h := v.shards[s]
	return migrate.Answers(v.config.Num, migrate.Shard{Status: h.status, Num: h.num}, num)
}
