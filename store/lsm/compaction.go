package lsm

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dgraph-io/badger/v4/pb"

	"shardkv/internal/base/durable"
	"shardkv/store/fault"
	"shardkv/store/sstable"
)

// leastRow sorts before every other row.
var leastRow = []byte{0}

// compaction replaces tables of one level, and those of a lower level that they
// overlap, with new tables in the lower level. The bottom level is compacted
// into itself.
type compaction struct {
	tree         *Tree
	from, to     int
	upper, lower []*sstable.Table // the inputs from those levels
	bottommost   bool             // no level below has rows in the range, so tombstones can go
	routine      bool             // nobody waits for its space: it pauses longer and recycles its inputs
	shrink       *pacer           // nil unless it rewrites idle tables
}

func (c *compaction) inputs() []*sstable.Table { return slices.Concat(c.upper, c.lower) }

// grandparents returns the first non-empty level below the output level.
func (c *compaction) grandparents() []*sstable.Table {
	for _, l := range c.tree.levels[c.to+1:] {
		if tables := l.Tables(); len(tables) > 0 {
			return tables
		}
	}
	return nil
}

// codec returns that of the outputs. Zstd is smaller but slower, so it is for a
// bottom level that not every compaction of level 0 rewrites, and for idle tables.
// A few new rows do not undo it, or those tables would be shrunk again and again.
func (c *compaction) codec() sstable.Codec {
	if c.from > 0 && c.to == c.tree.bottom() || c.shrink != nil || nearlyAllZstd(c.inputs()) {
		return c.tree.codec(sstable.Zstd)
	}
	return c.tree.codec(sstable.Snappy)
}

func (c *compaction) throttle() func(worked time.Duration) {
	if c.routine {
		return c.tree.compactionThrottle(routinePause, c.upper)
	}
	return c.tree.compactionThrottle(urgentPause, c.upper)
}

func (c *compaction) run() error {
	t := c.tree
	out := &output{tree: t, codec: c.codec(), throttle: c.throttle(), splitter: splitter{grandparents: c.grandparents(), inputs: c.inputs()}}
	out.shrink = c.shrink
	if err := t.conf.Latch.Guard(func() error { return c.merge(out) }); err != nil {
		if err = errors.Join(err, out.abort()); errors.Is(err, fault.ErrFull) || errors.Is(err, errYield) {
			return err
		}
		return t.writeFailed(err)
	}
	return t.writeFailed(c.install(out.tables))
}

// merge writes the entries of the inputs that a reader may still need.
func (c *compaction) merge(out *output) (err error) {
	filter := versionFilter{out: out, bottommost: c.bottommost, discard: c.tree.conf.Discard()}
	filter.lasting = c.tree.conf.Lasting() // A view that opens after this is not below discard.
	it, remaining := c.openInputs()
	defer func() { err = errors.Join(err, it.Close()) }()
	for it.SeekGE(leastRow); it.Valid(); it.Next() {
		remaining--
		if err := filter.add(it.Entry()); err != nil {
			return err
		}
	}
	if it.Err() != nil {
		return it.Err()
	}
	if remaining != 0 { // an index has changed since it was checked
		return fault.BadFile(c.tree.conf.Dir, fmt.Errorf("a compaction misses %d entries", remaining))
	}
	c.tree.conf.Dropped(filter.dropped)
	err = out.finishTable()
	for _, t := range out.tables {
		if c.bottommost && t.StaleDataSize() > 0 && t.MaxVersion() <= filter.discard {
			c.tree.heldByViews.Store(t.ID(), true)
		}
	}
	return err
}

func (c *compaction) openInputs() (it *sstable.Iterator, entries int) {
	it = new(sstable.Iterator)
	for _, t := range slices.Backward(c.upper) {
		it.AddRun(t)
	}
	it.AddRun(c.lower...)
	for _, t := range c.inputs() {
		entries += int(t.KeyCount())
	}
	return it, entries
}

// install replaces the inputs with new tables and releases the inputs' files.
func (c *compaction) install(outputs []*sstable.Table) error {
	err := durable.Sync(c.tree.conf.Dir)
	if err == nil {
		err = c.record(outputs)
	}
	if err != nil { // the files stay: the MANIFEST may name them
		for _, t := range outputs {
			err = errors.Join(err, t.Close())
		}
		return err
	}
	for _, t := range c.inputs() {
		t.IncrRef() // for Release
		c.tree.heldByViews.Delete(t.ID())
	}
	err = c.publish(outputs)
	for _, t := range outputs { // the level has its own references
		err = errors.Join(err, t.DecrRef())
	}
	throttle := c.throttle()
	for _, t := range c.inputs() {
		err = errors.Join(err, c.tree.files.Release(t, c.recycleFor(t), throttle))
	}
	return err
}

// recycleFor returns how long the file of an input waits for reuse.
func (c *compaction) recycleFor(t *sstable.Table) time.Duration {
	switch {
	case !c.routine:
		return 0
	case c.from == 0 && slices.Contains(c.upper, t):
		return l0RecycleTTL
	}
	return recycleTTL
}

// record replaces the inputs with the outputs, which may be the same, in the MANIFEST.
func (c *compaction) record(outputs []*sstable.Table) error {
	var changes []*pb.ManifestChange
	for _, t := range c.inputs() {
		changes = append(changes, deletion(t.ID()))
	}
	for _, t := range outputs {
		changes = append(changes, creation(t.ID(), c.to, t.CompressionType()))
	}
	return c.tree.editManifest(changes...)
}

// publish does the same for readers. They go top down, so the lower level
// changes first and none misses a row.
func (c *compaction) publish(outputs []*sstable.Table) error {
	err := c.tree.levels[c.to].Replace(c.lower, outputs)
	if err == nil {
		err = c.tree.levels[c.from].Replace(c.upper, nil)
	}
	return errors.Join(err, c.tree.rebuildCatalog())
}

// trivialMoves moves each table that overlaps nothing in the next level there,
// without rewriting it. Small tables wait for more rows.
func (t *Tree) trivialMoves() error {
	for to := 2; to <= t.bottom(); to++ {
		c, below := &compaction{tree: t, from: to - 1, to: to}, t.tables(to)
		c.upper = slices.DeleteFunc(t.tables(c.from), func(u *sstable.Table) bool {
			return sstable.DataBytes(u) < smallTable || len(overlapping(below, u)) > 0
		})
		if len(c.upper) == 0 {
			continue
		}
		if err := c.record(c.upper); err != nil {
			return err
		}
		if err := c.publish(c.upper); err != nil {
			return t.writeFailed(err)
		}
	}
	return nil
}
