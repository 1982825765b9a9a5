package spanning

import (
	"hash/maphash"
	"iter"
	"slices"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

const (
	// Contention is forgotten each period, by all nodes at the same time of day. The transactions of
	// a node that still remembered would refuse the others' batches, and so keep it up.
	period = 5 * time.Second
	// maxRemembered bounds the keys, and the commands.
	maxRemembered = 8192
	// A share counts as larger than another for each so many bytes.
	shareBytes = 16 << 10
)

// level says how contended a key is.
type level uint8

const (
	calm    level = iota
	hot           // a step was refused with it, so it should not be locked
	avoided       // its batches run as transactions
)

// contention is what a node has learned from refusals. It knows keys and commands by their hashes.
type contention struct {
	seed maphash.Seed

	mu       sync.Mutex
	since    time.Time // the start of the period
	levels   map[uint64]level
	commands map[uint64]bool // the idempotent ones that were seen
}

func newContention() *contention {
	return &contention{seed: maphash.MakeSeed(), levels: map[uint64]level{}, commands: map[uint64]bool{}}
}

// repeated returns the idempotent commands that have been seen before, and so probably change nothing.
func (c *contention) repeated(cmds []kv.Command) (hashes []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, cmd := range cmds {
		if !txn.Idempotent(cmd) {
			continue
		}
		hash := c.hash(cmd.DB, cmd.Args...)
		if c.commands[hash] {
			hashes = append(hashes, hash)
		} else if len(c.commands) == maxRemembered {
			clear(c.commands)
		}
		c.commands[hash] = true
	}
	return hashes
}

func (c *contention) hash(db uint8, words ...[]byte) uint64 {
	sum := uint64(db)
	for _, word := range words {
		sum = 31*sum + maphash.Bytes(c.seed, word)
	}
	return sum
}

// keys yields the keys of a job's share, apart from those of repeated commands.
func (c *contention) keys(j *job, share *txn.Share) iter.Seq[uint64] {
	return func(yield func(uint64) bool) {
		for _, cmd := range share.Commands {
			if txn.Idempotent(cmd) && slices.Contains(j.repeated, c.hash(cmd.DB, cmd.Args...)) {
				continue
			}
			for _, key := range cmd.Keys() {
				if !yield(c.hash(cmd.DB, key)) {
					return
				}
			}
		}
		for _, watch := range share.Watches {
			if !yield(c.hash(watch.Key.DB, []byte(watch.Key.Name))) {
				return
			}
		}
	}
}

// home chooses the group whose keys a job does not lock. It returns false if the job should run as
// a transaction, as one with hot keys in two groups does.
func (c *contention) home(j *job) (home shard.GID, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if start := time.Now().Truncate(period); !start.Equal(c.since) {
		c.since = start
		clear(c.levels)
	}
	for i := 0; i < len(j.batch.Shares) && len(c.levels) > 0; i++ {
		share := &j.batch.Shares[i]
		worst := calm
		for key := range c.keys(j, share) {
			worst = max(worst, c.levels[key])
		}
		if worst == avoided || worst == hot && home != 0 {
			return 0, false
		}
		if worst == hot {
			home = share.Group
		}
	}
	if home != 0 {
		return home, true
	}
	return slices.MaxFunc(j.batch.Shares, c.compareAsHome).Group, true
}

// compareAsHome prefers a share with a push, for which workers may wait, and then a large one, whose
// intent would be costly. Other groups have an order of this node's own, so that its jobs meet in few pools.
func (c *contention) compareAsHome(a, b txn.Share) int {
	rank := func(s txn.Share) []uint64 {
		pushes := uint64(0)
		if slices.ContainsFunc(s.Commands, kv.Command.Wakes) {
			pushes = 1
		}
		return []uint64{pushes, uint64(sizeOf(s.Commands).bytes / shareBytes), maphash.Comparable(c.seed, s.Group)}
	}
	return slices.Compare(rank(a), rank(b))
}

// noteRefusal takes the keys in the groups that have refused a job for hot, and says whether there are any.
func (c *contention) noteRefusal(j *job) (found bool) {
	for i := range j.batch.Shares {
		if share := &j.batch.Shares[i]; slices.Contains(j.refused, share.Group) {
			found = c.raise(j, share, hot) || found
		}
	}
	return found
}

// avoid leaves the keys of a job to transactions for the rest of the period.
func (c *contention) avoid(j *job) {
	for i := range j.batch.Shares {
		c.raise(j, &j.batch.Shares[i], avoided)
	}
}

func (c *contention) raise(j *job, share *txn.Share, to level) (found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range c.keys(j, share) {
		found = true
		if len(c.levels) < maxRemembered || c.levels[key] != calm {
			c.levels[key] = max(c.levels[key], to)
		}
	}
	return found
}
