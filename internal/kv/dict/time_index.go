package dict

import (
	"bytes"

	"shardkv/internal/kv"
	"shardkv/internal/kv/rank"
)

// The time index lists the timed fields of a hash in the order of expiry. The header has its exact
// bounds, so scans do not pass the tombstones at its ends. A long index has a rank.Tree, which counts
// the expired fields without reading them.

// timeSub returns the subkey in the time index of the field with an 'e' row.
func timeSub(sub []byte, expiry int64) []byte {
	b := append(make([]byte, 0, timeLen+len(sub)), timeRow)
	return append(appendTime(b, expiry), sub[1:]...)
}

// indexedSub is the inverse of timeSub.
func indexedSub(timeSub []byte) []byte { return append([]byte{timedRow}, timeSub[1+timeLen:]...) }

func timeOf(timeSub []byte) kv.FieldTime {
	return kv.FieldTime{At: readTime(timeSub[1:]), Position: positionOf(timeSub[timeLen:])}
}

// lowerBound precedes all subkeys from a place in the index on.
func lowerBound(t kv.FieldTime) []byte { return timeSub(positionSub(t.Position, 0), t.At) }

// upperBound follows all subkeys up to a place in the index.
func upperBound(t kv.FieldTime) []byte {
	bound := lowerBound(t)
	for bound[len(bound)-1] == 0xff {
		bound = bound[:len(bound)-1]
	}
	bound[len(bound)-1]++
	return bound
}

// firstLive divides the index between the expired fields and the others.
func (d Dict) firstLive() []byte { return lowerBound(kv.FieldTime{At: d.Stage.Now + 1}) }

// scanIndex is the rank.Rows of the time index.
func (d Dict) scanIndex(r kv.Range, fn func(sub, value []byte) bool) {
	times := d.FieldTimes()
	d.Scan(r.Clip(lowerBound(times.First), upperBound(times.Last)), func(sub, value []byte) bool {
		return !d.TooShort(sub, timeLen+nameOffset) && fn(sub, value)
	})
}

func (d Dict) tree() *rank.Tree { return rank.Of(d.Collection, d.scanIndex) }

// index adds the field with an 'e' row.
func (d Dict) index(sub []byte, expiry int64) {
	row := timeSub(sub, expiry)
	d.Insert(row, nil)
	times, added := d.FieldTimes(), timeOf(row)
	if times.Count == 0 || added.Compare(times.First) < 0 {
		times.First = added
	}
	if added.Compare(times.Last) > 0 {
		times.Last = added
	}
	times.Count++
	d.SetFieldTimes(times)
	if rank.Has(d.Collection) {
		d.tree().Added(row)
	} else if times.Count > rank.MaxLeaf {
		d.tree().Extend()
	}
}

// unindex undoes index.
func (d Dict) unindex(sub []byte, expiry int64) {
	row := timeSub(sub, expiry)
	d.Remove(row, nil)
	if rank.Has(d.Collection) {
		d.tree().Removed(row)
	}
	d.countOut(1, timeOf(row), timeOf(row))
}

// countOut updates the header after n adjacent rows of the index were removed.
func (d Dict) countOut(n int64, first, last kv.FieldTime) {
	times := d.FieldTimes()
	times.Count -= n
	wasFirst, wasLast := first == times.First, last == times.Last
	switch {
	case times.Count <= 0:
		times = kv.FieldTimes{}
	case times.Count == 1 && wasFirst:
		times.First = times.Last
	case wasFirst:
		times.First = d.nearest(kv.Range{From: lowerBound(last)})
	case wasLast:
		times.Last = d.nearest(kv.Range{Reverse: true})
	}
	d.SetFieldTimes(times)
}

// nearest returns the place of the first row that a scan of the index meets. There must be one.
func (d Dict) nearest(r kv.Range) (found kv.FieldTime) {
	r.Hint = 1
	d.scanIndex(r, func(sub, _ []byte) bool {
		found = timeOf(sub)
		return false
	})
	if found.At == 0 {
		d.Stage.Fail(kv.TextTorn)
	}
	return found
}

// NextExpiry returns the earliest expiry of a stored field that is later than a log time, or 0.
func NextExpiry(c *kv.Collection, after int64) int64 {
	times := c.FieldTimes()
	switch {
	case times.Last.At <= after:
		return 0
	case times.First.At > after:
		return times.First.At
	}
	return Dict{c}.nearest(kv.Range{From: lowerBound(kv.FieldTime{At: after + 1})}).At
}

// count returns the number of entries that a client sees.
func (d Dict) count() int64 { return d.Len - d.countExpired() }

func (d Dict) countExpired() (n int64) {
	times := d.FieldTimes()
	switch {
	case !times.Due(d.Stage.Now):
		return 0
	case times.Last.At <= d.Stage.Now:
		n = times.Count
	case rank.Has(d.Collection):
		n = d.tree().Count(nil, d.firstLive())
	default:
		d.scanIndex(kv.Range{To: d.firstLive()}, func(_, _ []byte) bool {
			n++
			return true
		})
	}
	if n < 0 || n >= d.Len { // a hash without live fields is not opened
		d.Stage.Fail(kv.TextTorn)
		return 0
	}
	return n
}

// rowsPerLookup is how many rows a scan passes in the time of one lookup.
const rowsPerLookup = 8

// mostlyExpired says whether the live timed fields are best found through the index.
func (d Dict) mostlyExpired() bool {
	expired := d.countExpired()
	return expired > rowsPerLookup*(d.FieldTimes().Count-expired)
}

// eachTimed is Each for the live timed fields. Its cost is in proportion to their number.
func (d Dict) eachTimed(fn func(name, value []byte) bool) {
	if d.mostlyExpired() {
		d.scanIndex(kv.Range{From: d.firstLive()}, func(sub, _ []byte) bool {
			f := d.indexedField(sub)
			return !f.live || fn(f.name, d.numbered(f))
		})
		return
	}
	d.Scan(rowsFrom(timedRow, 0, d.FieldTimes().Count), func(sub, row []byte) bool {
		f := d.timedField(d.nameOf(sub), sub, row)
		return !f.live || fn(f.name, d.numbered(f))
	})
}

// timedAt returns the field with a rank in the index.
func (d Dict) timedAt(index int64) (f field) {
	r, skip := kv.Range{}, index
	if rank.Has(d.Collection) {
		r, skip = d.tree().Narrow(r, index)
	}
	r.Hint = int(skip + 1)
	d.scanIndex(r, func(sub, _ []byte) bool {
		if skip == 0 {
			f = d.indexedField(sub)
		}
		skip--
		return skip >= 0
	})
	if !f.live {
		d.Stage.Fail(kv.TextTorn)
	}
	return f
}

// rowsPerTimedField is what the deletion of a timed field counts, beside one row for each KiB.
const rowsPerTimedField = 2

// purge deletes the earliest of the expired fields, until about so many rows are deleted. It returns their number.
func (d Dict) purge(limit int64) int64 {
	rows := d.dropExpired(limit)
	if rows > 0 {
		d.NotifyOnce(kv.EventHExpired)
	}
	return rows
}

// DropExpired deletes all expired fields of a collection, without an event.
func DropExpired(c *kv.Collection) {
	for c.FieldTimes().Due(c.Stage.Now) && !c.Stage.Failed() {
		Dict{c}.dropExpired(kv.MaxPrefetch)
	}
}

// dropExpired is purge without the event.
func (d Dict) dropExpired(limit int64) (rows int64) {
	if !d.FieldTimes().Due(d.Stage.Now) {
		return 0
	}
	var due [][]byte
	most := int(limit / rowsPerTimedField)
	d.scanIndex(kv.Range{To: d.firstLive(), Hint: most + 1}, func(sub, _ []byte) bool {
		due = append(due, bytes.Clone(sub))
		return len(due) < most
	})
	if len(due) == 0 {
		d.Stage.Fail(kv.TextTorn)
		return 0
	}
	d.Prefetch(len(due), func(i int) []byte { return indexedSub(due[i]) })
	for i, sub := range due {
		f := d.indexedField(sub)
		if d.Stage.Failed() {
			return 0
		}
		separate := d.dropValueRow(f)
		d.dropRow(f.sub, f.name, f.row)
		d.Remove(sub, nil)
		rows += rowsPerTimedField + int64(len(f.name)+len(f.row)+separate)>>10
		if rows >= limit {
			due = due[:i+1]
			break
		}
	}
	if rank.Has(d.Collection) {
		d.tree().RemovedRun(0, int64(len(due)))
	}
	d.countOut(int64(len(due)), d.FieldTimes().First, timeOf(due[len(due)-1]))
	return rows
}
