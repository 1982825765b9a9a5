package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

const (
	recoverEvery = 500 * time.Millisecond
	// recoverAfter is how long a record is left to a coordinator that shows no progress. One that is merely
	// slow is aborted and tries again.
	recoverAfter = 2 * time.Second
	// A transaction in parts has more to lose. It gets a second more for each bytesPerSecond of its records.
	bytesPerSecond   = 8 << 20
	emptyPartBytes   = 1 << 20 // it stands for a copy's slice in another group
	recoverAfterMost = 8 * time.Second
	holdGrace        = time.Second // lets a script compute for as long as it may
	maxProblems      = 3
)

// orphans tracks the records of the shards that this node leads.
type orphans struct {
	mu   sync.Mutex
	seen map[*txn.Record]*orphan
}

type orphan struct {
	since   time.Time
	records int // of its transaction; while their number changes, that is making progress
	running bool
	err     error // of the last recovery
}

// Recover finishes the transactions whose records grow old, until ctx ends. records
// returns those of the shards that this node leads.
func (c *Coordinator) Recover(ctx context.Context, records func() []*txn.Record) {
	for wake.Sleep(ctx, wake.Together(recoverEvery)) {
		c.recoverOld(records())
	}
}

func (c *Coordinator) recoverOld(records []*txn.Record) {
	c.orphans.mu.Lock()
	defer c.orphans.mu.Unlock()
	seen, stuck := make(map[*txn.Record]*orphan, len(records)), 0
	counts, grace := map[txn.ID]int{}, map[txn.Owner]time.Duration{} // An attempt's holds must last as long as its parts.
	for _, rec := range records {
		counts[rec.ID]++
		if rec.Part > 0 && !rec.IsHold() {
			bytes := rec.Bytes
			if len(rec.Ops) == 0 {
				bytes = emptyPartBytes
			}
			grace[rec.Owner] += time.Duration(bytes) * time.Second / bytesPerSecond
		}
	}
	for i, rec := range records {
		if before := records[max(i-1, 0)]; i > 0 && before.Part > 0 && before.ID == rec.ID && before.Shard == rec.Shard {
			continue // the first part stands for the others
		}
		o := c.orphans.seen[rec]
		if o == nil {
			o = &orphan{since: time.Now(), records: counts[rec.ID]}
		} else if o.records != counts[rec.ID] {
			o.since, o.records, o.err = time.Now(), counts[rec.ID], nil
		}
		if seen[rec] = o; o.err != nil {
			stuck++
		}
		patience := recoverAfter + grace[rec.Owner]
		if rec.IsHold() {
			patience += holdGrace
		}
		if !o.running && time.Since(o.since) >= min(patience, recoverAfterMost) {
			o.running = true
			c.background(func(cluster txn.Cluster) { c.recoverOne(cluster, rec, o) })
		}
	}
	c.orphans.seen = seen
	c.stuck.Set(float64(stuck))
}

func (c *Coordinator) recoverOne(cluster txn.Cluster, rec *txn.Record, o *orphan) {
	err := txn.Recover(cluster, rec)
	if err == nil {
		c.recovered.Inc()
	}
	c.orphans.mu.Lock()
	defer c.orphans.mu.Unlock()
	o.running, o.err = false, err
}

// Problems names the transactions that recovery has failed to finish, and what they wait for.
func (c *Coordinator) Problems() (lines []string) {
	c.orphans.mu.Lock()
	defer c.orphans.mu.Unlock()
	for rec, o := range c.orphans.seen {
		if o.err != nil {
			lines = append(lines, fmt.Sprintf("transaction %v is stuck for %v: %s", rec.ID, time.Since(o.since).Round(time.Second), c.waitsFor(rec)))
		}
	}
	if slices.Sort(lines); len(lines) > maxProblems+1 {
		lines = append(lines[:maxProblems], fmt.Sprintf("transactions are stuck in %d more places", len(lines)-maxProblems))
	}
	return lines
}

func (c *Coordinator) waitsFor(rec *txn.Record) string {
	cluster := c.cluster(c.ctx)
	if rec.Kind == txn.Prepare {
		return fmt.Sprintf("it locks keys in shard %d until shard %d tells its outcome; see that group %d serves", rec.Shard, rec.Home, cluster.Group(rec.Home))
	}
	var gids []shard.GID
	for _, s := range rec.Participants {
		gids = append(gids, cluster.Group(s))
	}
	slices.Sort(gids)
	list := strings.ReplaceAll(strings.Trim(fmt.Sprint(slices.Compact(gids)), "[]"), " ", " or ")
	return fmt.Sprintf("it has committed in shard %d, and waits for group %s to apply it", rec.Shard, list)
}
