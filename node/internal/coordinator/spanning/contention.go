package spanning

import (
	"cmp"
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
	// Hot keys are forgotten each hotPeriod, and avoided ones each avoidPeriod. All nodes do that at
	// the same time of day, since the transactions of one that still remembered would keep the keys contended.
	hotPeriod   = time.Minute
	avoidPeriod = 2 * time.Second
	// maxRemembered bounds the keys, and the commands.
	maxRemembered = 8192
	// Contention is widespread once manyKeys hot keys were refused again, unless that took more
	// than triesPerRefusal tries for each.
	manyKeys        = 8
	triesPerRefusal = 6
	// A share counts as larger than another for each so many bytes.
	shareBytes = 16 << 10
)

// hashSet is a bounded set that forgets everything at once.
type hashSet struct {
	hashes map[uint64]bool
	since  time.Time // the start of its period
}

func (s *hashSet) add(hash uint64) {
	if s.hashes == nil || len(s.hashes) == maxRemembered {
		s.hashes = map[uint64]bool{}
	}
	s.hashes[hash] = true
}

func (s *hashSet) expire(now time.Time, period time.Duration) (expired bool) {
	start := now.Truncate(period)
	if start.Equal(s.since) {
		return false
	}
	*s = hashSet{since: start}
	return true
}

// contention is what a node has learned from refusals. It knows keys and commands by their hashes.
type contention struct {
	seed maphash.Seed

	mu       sync.Mutex
	hot      hashSet // keys with which a step was refused, and which should not be locked
	avoided  hashSet // keys whose batches run as transactions
	commands hashSet // the idempotent ones that were seen

	recurring hashSet // a key of each job of this avoidPeriod that was refused with keys that were hot already
	hotTries  int     // of jobs with a hot key, in the same time
}

// widespread says whether so many keys are contended that no choice of a home helps.
// To learn that key by key would take longer than an avoidPeriod.
func (c *contention) widespread() bool {
	return len(c.recurring.hashes) >= max(manyKeys, c.hotTries/triesPerRefusal)
}

func (c *contention) expire(now time.Time) {
	// Under widespread contention the hot keys outlast their period, since to learn each again costs a refusal.
	if c.widespread() && now.Sub(c.recurring.since) < 2*avoidPeriod {
		c.hot.since = now.Truncate(hotPeriod)
	}
	c.hot.expire(now, hotPeriod)
	c.avoided.expire(now, avoidPeriod)
	if c.recurring.expire(now, avoidPeriod) {
		c.hotTries = 0
	}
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
		if c.commands.hashes[hash] {
			hashes = append(hashes, hash)
		}
		c.commands.add(hash)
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

// has says whether a set has one of the keys of a share.
func (c *contention) has(set *hashSet, j *job, share *txn.Share) bool {
	if len(set.hashes) == 0 {
		return false
	}
	for key := range c.keys(j, share) {
		if set.hashes[key] {
			return true
		}
	}
	return false
}

// home chooses the group whose keys a job does not lock. It returns false if the job should run as
// a transaction, because it would have to lock a hot key.
func (c *contention) home(j *job) (_ shard.GID, ok bool) {
	now := time.Now()
	home := slices.MaxFunc(j.batch.Shares, c.compareAsHome)
	fixed := pushes(home)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expire(now)
	chosen := false // for a hot key
	for i := range j.batch.Shares {
		share := &j.batch.Shares[i]
		hot := c.has(&c.hot, j, share)
		if c.has(&c.avoided, j, share) || hot && fixed && share.Group != home.Group {
			return 0, false
		}
		if hot && !fixed {
			home = *share
			fixed = true
			chosen = true
		}
	}
	if chosen {
		if c.widespread() {
			return 0, false
		}
		c.hotTries++
	}
	return home.Group, true
}

// pushes says whether a share may wake blocked clients, who would meet its locks.
func pushes(s txn.Share) bool { return slices.ContainsFunc(s.Commands, kv.Command.Wakes) }

// compareAsHome prefers a share that pushes, and then a large one, whose intent would be costly.
// Other groups have an order of this node's own, so that its jobs meet in few pools.
func (c *contention) compareAsHome(a, b txn.Share) int {
	switch {
	case pushes(a) && !pushes(b):
		return 1
	case pushes(b) && !pushes(a):
		return -1
	}
	bySize := cmp.Compare(sizeOf(a.Commands).bytes/shareBytes, sizeOf(b.Commands).bytes/shareBytes)
	return cmp.Or(bySize, cmp.Compare(maphash.Comparable(c.seed, a.Group), maphash.Comparable(c.seed, b.Group)))
}

// noteRefusal takes a job's keys in the groups that have refused it for hot, and says whether there are any.
func (c *contention) noteRefusal(j *job, first bool) (found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for share := range j.refusedShares {
		for key := range c.keys(j, share) {
			if first && c.hot.hashes[key] {
				c.recurring.add(key)
				first = false // A job counts once, however many keys it has.
			}
			c.hot.add(key)
			found = true
		}
	}
	return found
}

// avoid leaves the keys of a job to transactions for a while.
func (c *contention) avoid(j *job) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range j.batch.Shares {
		for key := range c.keys(j, &j.batch.Shares[i]) {
			c.avoided.add(key)
		}
	}
}
