package sstable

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
