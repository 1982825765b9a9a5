package datadir

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"shardkv/group"
	"shardkv/internal/base/durable"
	"shardkv/internal/base/wake"
	"shardkv/internal/diag"
	"shardkv/node/config"
	"shardkv/store"
)

const (
	// pollEvery is how often the free space is looked at; pollFast while it is
	// within twice the threshold, since writers may take 100 MB a second.
	pollEvery = time.Second
	pollFast  = 100 * time.Millisecond
	// probeTimeout is how long a small write may take once a replica has waited
	// for seconds.
	probeTimeout = 250 * time.Millisecond
	// hysteresis: a shortage is over once the free space is above the threshold
	// by this part of it, so that commands are not refused and taken by turns.
	hysteresis = 8
	// StoreReserve is what each store keeps free for what it writes by itself;
	// with less it takes nothing at all.
	StoreReserve = store.DefaultReserve
	// storeMargin lies above it. A shortage has to begin before the stores
	// refuse, with room for what is under way: a store that refuses stops its
	// replica, deletes included.
	storeMargin = 192 << 20
	// StoreRoom is what a store may need to be opened or closed, with the rows that it
	// holds in memory.
	StoreRoom = 96 << 20
)

// Disk watches the free space of the data directory's file system.
type Disk struct {
	// ProbeWrite is the write that Probe times. Tests replace it.
	ProbeWrite func(dir string) error

	dir     string
	min     config.Space
	statfs  func(dir string) (free, total int64, err error) // tests have their own
	log     *slog.Logger
	seen    atomic.Pointer[sample]
	probing atomic.Bool // a write is under way that tells whether the disk hangs
	hangs   atomic.Bool
}

// sample is the result of a poll; the zero value means unknown.
type sample struct {
	group.Disk
	total, threshold int64
}

// NewDisk returns a Disk that is short below min. It knows nothing until Poll.
func NewDisk(dir string, min config.Space, log *slog.Logger) *Disk {
	d := &Disk{dir: dir, min: min, statfs: durable.Space, ProbeWrite: writeProbe, log: log}
	d.seen.Store(&sample{})
	return d
}

// Probe starts a small write. If it is slow, hung is called and the disk counts as
// hanging until it completes. Nothing waits for the write, which may never end.
func (d *Disk) Probe(hung func()) {
	if d.probing.Swap(true) {
		return
	}
	start, outcome := time.Now(), make(chan error, 1)
	go func() { outcome <- d.ProbeWrite(d.dir) }()
	go func() {
		defer d.probing.Store(false)
		select {
		case <-outcome:
			return
		case <-time.After(probeTimeout):
		}
		d.hangs.Store(true)
		d.log.Error("the disk hangs", "dir", d.dir)
		diag.Record(d.log, diag.Disk, "the disk hangs")
		hung()
		err := <-outcome
		d.hangs.Store(false)
		d.log.Warn("the disk answers again", "dir", d.dir, "took", time.Since(start), "error", err)
		diag.Record(d.log, diag.Disk, "the disk answers again")
	}()
}

// writeProbe returns once the disk has taken a small file. One that a kill has left
// is written over.
func writeProbe(dir string) error {
	f, err := os.Create(filepath.Join(dir, "probe"))
	if err != nil {
		return err
	}
	_, err = f.WriteString("written when a replica had waited for the disk for long\n")
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
}

// judge says what the free space means after what was seen before.
func (d *Disk) judge(before sample, free, total int64) sample {
	threshold := max(d.min.Of(total), StoreReserve+storeMargin)
	least := threshold
	if before.Short {
		least += threshold / hysteresis
	}
	return sample{group.Disk{Free: free, Short: free < least, Full: free < StoreReserve}, total, threshold}
}

// Poll measures the free space and says when to do so again. After an error the
// last sample stays.
func (d *Disk) Poll() time.Duration {
	free, total, err := d.statfs(d.dir)
	if err != nil {
		d.log.Warn("free space is unknown", "reason", err)
		return pollEvery
	}
	before := *d.seen.Load()
	now := d.judge(before, free, total)
	d.seen.Store(&now)
	switch {
	case now.Short && !before.Short:
		d.log.Warn("disk space is short", "dir", d.dir, "free", free, "threshold", now.threshold)
		diag.Record(d.log, diag.Disk, "disk space is short: %d MiB are free", free>>20)
	case before.Short && !now.Short:
		d.log.Info("disk space is back", "dir", d.dir, "free", free)
		diag.Record(d.log, diag.Disk, "disk space is back: %d MiB are free", free>>20)
	}
	if free < 2*now.threshold {
		return pollFast
	}
	return pollEvery
}

// Watch polls until ctx ends.
func (d *Disk) Watch(ctx context.Context) {
	for ctx.Err() == nil {
		wake.Sleep(ctx, d.Poll())
	}
}

// Has says whether so many bytes are free, as far as it is known.
func (d *Disk) Has(bytes int64) bool {
	s := d.seen.Load()
	return s.total == 0 || s.Free >= bytes
}

// State is what the groups and the other nodes are told.
func (d *Disk) State() group.Disk {
	seen := d.seen.Load().Disk
	seen.Hangs = d.hangs.Load()
	return seen
}

// Threshold returns the free bytes below which space is short.
func (d *Disk) Threshold() int64 { return d.seen.Load().threshold }

// Problem says in words that space is short or the disk hangs; "" if neither is so.
func (d *Disk) Problem(name string) string {
	s := d.seen.Load()
	switch {
	case d.hangs.Load():
		return fmt.Sprintf("the disk of %s hangs: a write has waited for seconds, and its groups are led elsewhere: look at %s", name, d.dir)
	case !s.Short:
		return ""
	}
	return fmt.Sprintf("disk space is short on %s: %d of %d MiB are free: its groups, if it has any, refuse commands that add data (-OOM) and take no shards until %d MiB are: make room, or delete keys",
		name, s.Free>>20, s.total>>20, (s.threshold+s.threshold/hysteresis)>>20)
}
