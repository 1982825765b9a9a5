package sstable

import (
	"math/rand/v2"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// The process's count of disk reads is sampled once in so many bytes of blocks.
	sampleBytes = 64 * blockBytes
	// A needless prefetch counts as one more sample for each sampleTime that it takes.
	sampleTime = 250 * time.Microsecond
	// After so many samples without a disk read, blocks are expected in memory.
	warmSamples = 64
	// adviceBytes is the most that Linux reads for one advice with default settings.
	adviceBytes = 128 << 10
)

// The trees of a process share the page cache, and so these counters.
var (
	diskReads    atomic.Int64 // at the last sample
	quietSamples atomic.Int64 // since it last changed
)

// Cold reports whether the process has read from a disk during its last few
// thousand block reads. Asking the kernel about each block would cost as much as
// reading it from memory.
func Cold() bool { return quietSamples.Load() < warmSamples }

// IfCold runs a prefetch while reads are cold. One that reads nothing from a disk counts
// towards warm by the time that it has wasted, since its rows may need no block at all.
func IfCold(prefetch func()) {
	if !Cold() {
		return
	}
	before := diskReads.Load()
	start := time.Now()
	prefetch()
	takeSample(before, 1+int64(time.Since(start)/sampleTime))
}

// noteRead keeps Cold up to date. It precedes the read of a block of that size.
func noteRead(bytes int) {
	if rand.N(sampleBytes) < max(bytes, blockBytes) {
		takeSample(diskReads.Load(), 1)
	}
}

// takeSample counts as so many quiet samples if the count of disk reads is unchanged.
func takeSample(before, weight int64) {
	var usage unix.Rusage
	err := unix.Getrusage(unix.RUSAGE_SELF, &usage)
	reads := int64(usage.Inblock) + int64(usage.Majflt)
	if err != nil || reads != before {
		diskReads.Store(reads)
		quietSamples.Store(0)
	} else if Cold() {
		quietSamples.Add(weight)
	}
}

// adviseRandom turns off the kernel's read-ahead, which would fetch hundreds of
// blocks for a lookup. Advice only affects speed, so its errors are ignored.
func adviseRandom(t *Table) {
	_ = unix.Madvise(t.Data, unix.MADV_RANDOM)
	adviseRandomFile(t.Fd)
}

// fetch has the kernel read a range of the table, and does not wait for it.
func (r *reader) fetch(from, to int) {
	from, to = max(from, 0)&^(os.Getpagesize()-1), min(to, len(r.data))
	for ; from < to; from += adviceBytes {
		_ = unix.Madvise(r.data[from:min(from+adviceBytes, to)], unix.MADV_WILLNEED)
	}
}
