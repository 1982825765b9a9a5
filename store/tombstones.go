package store

import "shardkv/store/memtable"

const (
	// seekSteps is how many steps cost about as much as a seek. A scan looks for a known gap
	// after each so many tombstones in a row.
	seekSteps = 16
	// gapSteps tombstones in a row are recorded as a gap.
	gapSteps = 4 * seekSteps
	// checksPerStep bounds the later writes that a new gap is checked against, by what it saves.
	checksPerStep = 16
)

// tombstoneRun follows the consecutive tombstones that a scan meets. It skips the gaps
// that earlier scans have found, and records new ones.
type tombstoneRun struct {
	db     *database
	index  uint64
	own    *memtable.Sorted // the writes of a batch, which gaps know nothing of; nil in a view
	bounds memtable.Bounds  // of the rest of the scan, as of its last seek

	steps int
	// From seekSteps on, the run covers the range between these two bounds.
	start string
	edge  []byte
}

// step counts a tombstone. If it returns true, the scan must start again with the new bounds.
func (t *tombstoneRun) step(row []byte) (seek bool) {
	t.steps++
	if t.steps < seekSteps {
		return false
	}
	t.edge = append(t.edge[:0], row...)
	if !t.bounds.Reverse {
		t.edge = append(t.edge, 0)
	}
	if t.steps == seekSteps {
		t.start = string(row)
		if t.bounds.Reverse {
			t.start += "\x00"
		}
	}
	return t.steps%seekSteps == 0 && t.skipGap(row)
}

func (t *tombstoneRun) skipGap(row []byte) bool {
	gap, ok := t.db.gaps.Around(row, t.index)
	if !ok {
		return false
	}
	if t.bounds.Reverse {
		t.bounds.Hi = t.committed(string(t.edge), gap.Lo).Lo
		t.edge = append(t.edge[:0], t.bounds.Hi...)
	} else {
		t.bounds.Lo = t.committed(string(t.edge), gap.Hi).Hi
		t.edge = append(t.edge[:0], t.bounds.Lo...)
	}
	return true
}

// end is called at a row, and at the end of the scan.
func (t *tombstoneRun) end() {
	if t.steps >= seekSteps {
		t.db.crossed.Add(int64(t.steps))
	}
	if t.steps >= gapSteps {
		t.db.addGap(t.committed(t.start, string(t.edge)), t.index, t.steps*checksPerStep)
	}
	t.steps = 0
}

// committed returns the range between two bounds, given in the order of the scan, up to
// the first row that the batch has written.
func (t *tombstoneRun) committed(from, to string) memtable.Bounds {
	b := memtable.Bounds{Lo: min(from, to), Hi: max(from, to), Reverse: t.bounds.Reverse}
	own := memtable.NewIterator(t.own, nil, t.index, b)
	defer own.Close()
	switch row := own.Current().Row; {
	case row == nil:
	case b.Reverse:
		b.Lo = string(row) + "\x00"
	default:
		b.Hi = string(row)
	}
	return b
}

// addGap records that a range had no rows at an index.
func (db *database) addGap(b memtable.Bounds, index uint64, limit int) {
	// During a replay, rows that DeletePrefixes has removed may come back without a write.
	if b.Empty() || index < db.replayTo {
		return
	}
	db.writing.Lock()
	defer db.writing.Unlock()
	db.gaps.Add(b, index, db.active(), limit)
}
