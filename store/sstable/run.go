package sstable

import (
	"bytes"
	"errors"
)

// run is a position in one sorted run.
type run struct {
	tables   []*Table
	age      int
	reverse  bool         // the heap puts greater rows first
	noValues bool         // see Iterator
	keys     blockBuilder // for the blocks whose value is left out
	ended    bool
	tableNum int
	reader   reader
	loader   loader
	ahead    readAhead
	loaded   int // blocks since the last seek
	block    block
	blockNum int
	entry    Entry
	entryNum int
	shared   int // bytes at the start of entry.Key that are known to be those of the block's first key
}

// seekGE moves to the first entry that is not below key.
func (r *run) seekGE(key []byte) error {
	if err := r.locate(key); err != nil {
		return err
	}
	r.entryNum--
	return r.next()
}

// seekLT moves to the last entry that is below key.
func (r *run) seekLT(key []byte) error {
	if err := r.locate(key); err != nil {
		return err
	}
	return r.prev()
}

// locate moves to where key would be inserted, which may be the end of a block.
func (r *run) locate(key []byte) error {
	r.openTable(len(r.tables) - max(1, len(From(r.tables, key))))
	n := r.reader.find(key, 0, r.reader.count)
	if r.blockNum < 0 || n < r.blockNum-1 || n > r.blockNum+1 {
		r.ahead = resumeAt(&r.reader, n, r.reverse)
		r.loaded = 0
	}
	if err := r.openBlock(n); err != nil {
		return err
	}
	r.entryNum = r.block.search(key)
	return nil
}

func (r *run) next() error {
	if r.entryNum++; r.entryNum < r.block.len() {
		return r.decode()
	}
	if r.blockNum+1 >= r.reader.count {
		if err := r.checkEnd(); err != nil {
			return err
		}
		if r.ended = r.tableNum+1 == len(r.tables); r.ended {
			return nil
		}
		r.openTable(r.tableNum + 1)
	}
	if err := r.openBlock(r.blockNum + 1); err != nil {
		return err
	}
	r.entryNum = 0
	return r.decode()
}

func (r *run) prev() error {
	if r.entryNum == 0 {
		if r.blockNum == 0 {
			if r.ended = r.tableNum == 0; r.ended {
				return nil
			}
			r.openTable(r.tableNum - 1)
			r.blockNum = r.reader.count
		}
		if err := r.openBlock(r.blockNum - 1); err != nil {
			return err
		}
		r.entryNum = r.block.len()
	}
	if r.entryNum == r.block.len() && r.blockNum+1 >= r.reader.count {
		if err := r.checkEnd(); err != nil {
			return err
		}
	}
	r.entryNum--
	return r.decode()
}

// checkEnd, in a table's last block, detects an index that has lost blocks since it was checked.
func (r *run) checkEnd() error {
	last := r.block.entry(r.block.len()-1, make([]byte, 0, stackKey))
	if !bytes.Equal(last.Key, r.reader.table.Biggest()) {
		return r.reader.bad(errors.New("ends before its last row"))
	}
	return nil
}

func (r *run) openTable(n int) {
	if r.reader.table != r.tables[n] {
		r.tableNum, r.reader, r.blockNum = n, newReader(r.tables[n]), -1
		r.ahead.fetched = 0
	}
}

func (r *run) openBlock(n int) (err error) {
	if n == r.blockNum {
		return nil
	}
	r.blockNum = n
	r.shared = 0
	if r.noValues && r.reader.holdsLargeValue(n) {
		h := r.reader.handle(n)
		r.block = r.keys.keyBlock(h.KeyBytes())
		return nil
	}
	r.ahead.step(&r.reader, n, r.reverse)
	r.loaded++
	r.block, err = r.loader.load(&r.reader, n, r.loaded <= cachedBlocks)
	return err
}

// release ends the use of the run.
func (r *run) release() {
	r.ahead.suspend(&r.reader, r.blockNum, r.reverse)
	r.loader.release()
}

func (r *run) decode() error {
	r.setEntry(r.block.parts(r.entryNum))
	return r.check()
}

func (r *run) check() error {
	if r.entry.unknown {
		return r.reader.bad(errUnknownEntry)
	}
	return nil
}

// setEntry takes what block.parts returns. It copies only the bytes of the key that may have changed.
func (r *run) setEntry(shared, own, rest []byte) {
	key := r.entry.Key[:min(r.shared, len(shared))]
	if len(key) < len(shared) {
		key = append(key, shared[len(key):]...)
	}
	r.entry.Key = append(key, own...)
	r.shared = len(shared)
	r.entry.setValue(rest)
}

// stepInBlock moves to the neighbouring entry if the block has one of another row, and reports whether it has moved.
func (r *run) stepInBlock() bool {
	i := r.entryNum + 1
	if r.reverse {
		i = r.entryNum - 1
	}
	if i < 0 || i >= r.block.len() {
		return false
	}
	shared, own, rest := r.block.parts(i)
	if isVersionOf(r.entry.Row(), shared, own) {
		return false
	}
	r.entryNum = i
	r.setEntry(shared, own, rest)
	return true
}

// startsRow reports whether the block shows that the entry is its row's newest.
func (r *run) startsRow() bool {
	if r.entryNum == 0 {
		return false
	}
	shared, own, _ := r.block.parts(r.entryNum - 1)
	return !isVersionOf(r.entry.Row(), shared, own)
}

// runHeap orders runs by their current rows, and then newest first.
type runHeap []*run

func (h runHeap) Len() int      { return len(h) }
func (h runHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *runHeap) Push(r any)   { *h = append(*h, r.(*run)) }
func (h *runHeap) Pop() any     { *h = (*h)[:len(*h)-1]; return nil }
func (h runHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	if order := bytes.Compare(a.entry.Row(), b.entry.Row()); order != 0 {
		return order < 0 != a.reverse
	}
	if x, y := a.entry.Version(), b.entry.Version(); x != y {
		return x > y
	}
	return a.age < b.age
}
