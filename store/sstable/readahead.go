package sstable

import "sync/atomic"

const (
	// A run reads ahead after so many consecutive blocks. Even a few rows may span two.
	aheadAfter = 2
	// It reads aheadFactor times what it has passed, up to maxAhead bytes.
	aheadFactor, maxAhead = 8, 2 << 20
	// cachedBlocks is how many consecutive blocks a run offers to the cache, so that
	// a long scan does not displace the blocks of lookups.
	cachedBlocks = 8
)

// readAhead fetches the blocks that a scan is about to read. A seek resets it.
type readAhead struct {
	blocks, bytes int // read consecutively
	fetched       int // bytes of the current table beyond those
}

// step precedes the read of block i.
func (a *readAhead) step(r *reader, i int, reverse bool) {
	size := len(r.raw(i))
	a.blocks++
	a.bytes += size
	window := min(aheadFactor*a.bytes, maxAhead)
	if a.blocks > aheadAfter && a.fetched < window/2 && Cold() {
		if start := r.offset(i); reverse {
			r.fetch(start+size-window, start+size-a.fetched)
		} else {
			r.fetch(start+a.fetched, start+window)
		}
		a.fetched = window
	}
	a.fetched = max(0, a.fetched-size)
}

// rewind undoes the step over block i, so that reading it again is no progress.
func (a *readAhead) rewind(r *reader, i int) {
	size := len(r.raw(i))
	a.blocks = max(0, a.blocks-1)
	a.bytes = max(0, a.bytes-size)
	a.fetched += size
}

// scanEnds remembers where recent cold scans ended. SCAN, paged replies and moves open a new
// iterator for every page, and each would otherwise wait for its first blocks one by one.
// The entries are hints, so they may overwrite each other or belong to another tree.
var scanEnds [1021]atomic.Pointer[scanEnd]

type scanEnd struct {
	at    scanPosition
	ahead readAhead
}

type scanPosition struct {
	table   uint64
	block   int
	reverse bool
}

func (p scanPosition) slot() *atomic.Pointer[scanEnd] {
	const spread = 389 // keeps the first blocks of consecutive tables apart
	return &scanEnds[(p.table*spread+uint64(p.block))%uint64(len(scanEnds))]
}

// suspend notes that a scan has ended in block i.
func (a readAhead) suspend(r *reader, i int, reverse bool) {
	if a.blocks > 0 && Cold() {
		at := scanPosition{r.table.ID(), i, reverse}
		at.slot().Store(&scanEnd{at, a})
	}
}

// resumeAt returns the read-ahead for a scan that begins in block i. It continues that of a
// scan which ended there, or which had already looked into the following block.
func resumeAt(r *reader, i int, reverse bool) readAhead {
	if !Cold() {
		return readAhead{}
	}
	following := i + 1
	if reverse {
		following = i - 1
	}
	for _, last := range [...]int{following, i} {
		at := scanPosition{r.table.ID(), last, reverse}
		end := at.slot().Load()
		if end == nil || end.at != at || last < 0 || last >= r.count {
			continue
		}
		ahead := end.ahead
		ahead.rewind(r, i)
		if last != i {
			ahead.rewind(r, last)
		}
		return ahead
	}
	return readAhead{}
}
