package spanning

import (
	"sync"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

const (
	// stampFor is how long a shard's log time is used. It is far below shard.LaneTTL.
	stampFor = time.Minute
	// A group that has not answered for aliveFor is probed first. A Commit to a dead home would
	// leave its client in doubt, and keys locked in the healthy groups.
	aliveFor = 200 * time.Millisecond
)

// stamps remembers the log times that shards have reached. The zero value knows none.
type stamps struct {
	mu       sync.Mutex
	byShard  map[shard.ID]stamp
	answered map[shard.GID]time.Time
}

type stamp struct {
	logTime int64
	heardAt time.Time
}

// set stamps the shares of a batch, and asks the groups where it must. With retry, it waits for them.
func (s *stamps) set(c txn.Cluster, b *txn.SpanningBatch, retry bool) error {
	unknown := s.setKnown(b)
	if len(unknown) == 0 {
		return nil
	}
	probes := make([]txn.Query, len(unknown))
	for i, share := range unknown {
		probes[i] = share.Probe()
		probes[i].Retry = retry
		probes[i].Linearizable = s.lastAnswer(share.Group).IsZero() // It may have failed for want of a majority.
	}
	answers, err := c.Query(probes)
	if err != nil {
		return err
	}
	for i, share := range unknown {
		share.Stamp = answers[i].Clock
		s.put(share.Group, share.Shards[:1], share.Stamp)
	}
	return nil
}

func (s *stamps) setKnown(b *txn.SpanningBatch) (unknown []*txn.Share) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range b.Shares {
		share := &b.Shares[i]
		known := s.byShard[share.Shards[0]]
		share.Stamp = known.logTime
		if now.Sub(known.heardAt) > stampFor || now.Sub(s.answered[share.Group]) > aliveFor {
			unknown = append(unknown, share)
		}
	}
	return unknown
}

// learn takes the stamps of a batch that has committed.
func (s *stamps) learn(b *txn.SpanningBatch) {
	for _, share := range b.Shares {
		if share.Stamp != 0 {
			s.put(share.Group, share.Shards, share.Stamp)
		}
	}
}

func (s *stamps) put(gid shard.GID, shards []shard.ID, logTime int64) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byShard == nil {
		s.byShard = map[shard.ID]stamp{}
		s.answered = map[shard.GID]time.Time{}
	}
	s.answered[gid] = now
	for _, id := range shards {
		s.byShard[id] = stamp{logTime, now}
	}
}

// doubt has some groups probed again.
func (s *stamps) doubt(gids []shard.GID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, gid := range gids {
		delete(s.answered, gid)
	}
}

// lastAnswer returns the zero time for a group that is unknown or has failed since.
func (s *stamps) lastAnswer(gid shard.GID) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.answered[gid]
}
