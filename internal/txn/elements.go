package txn

import (
	"bytes"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/dict"
)

const (
	minPage = 16      // rows of a collection's first Scan; each further one doubles
	maxPage = 1 << 16 // rows
	// A round trip costs about as much as reading missBytes. Once the lookups or scans in a
	// collection of up to wholeBytes have cost as much as all of it, all of it is read.
	missBytes  = 4 << 10
	wholeBytes = 32 << 20
	// The pages of a string are few rows for their size, so more of them are read in that time.
	pageMissBytes = 128 << 10

	// A replica on this node needs no round trip.
	localMissBytes = 256

	// SmallCollection is the size up to which a collection's rows are read all at once.
	SmallCollection = 1 << 10
	// Loads include those rows while commands need the rows of more than one key in rowsShare.
	rowsShare = 16

	minScans        = 32 // so many ranges are read by themselves, whatever the size
	lookupsPerRound = 64 // fewer if the rows are large
)

// worthWhole says whether so many round trips cost as much as reading all of a collection.
func (k *key) worthWhole(misses int) bool {
	header := k.state.Value
	cost := int64(missBytes)
	if header.Type == kv.Paged {
		cost = pageMissBytes
	} else if k.elements.here {
		cost = localMissBytes
	}
	return header.Bytes <= min(int64(misses)*cost, wholeBytes)
}

// expectsRows is false while the bodies mostly count, test or delete their keys, which takes only headers.
func (a *Attempt) expectsRows() bool { return a.opened*rowsShare > len(a.used) }

// open returns a key whose rows a command needs. It reads those of a small collection, unless its Load has.
func (a remote) open(db uint8, name []byte) *key {
	k := a.useBytes(db, name)
	if k.elements.opened {
		return k
	}
	k.elements.opened = true
	a.opened++
	if len(k.elements.spans) == 0 && k.state.Value.Bytes <= SmallCollection {
		k.elements.spans = []span{a.scan(k, kv.Range{Hint: SmallCollection})}
	}
	return k
}

// elementCache holds what an attempt has read of one revision of a collection.
type elementCache struct {
	points map[string][]kv.Element // results of lookups: one element or none
	spans  []span
	whole  bool // all rows have been read, or are being read
	opened bool // a command has needed rows
	here   bool // see Answer.Here
}

// span is all rows within bounds, ascending.
type span struct {
	bounds kv.Range
	rows   []kv.Element
}

// covers says whether a scan of r begins inside the span.
func (s span) covers(r kv.Range) bool {
	if !r.Reverse {
		return s.bounds.Contains(r.From)
	}
	return below(s.bounds.From, r.To) && (len(s.bounds.To) == 0 || !below(s.bounds.To, r.To))
}

// below says whether sub is less than an upper bound, of which the empty one is none.
func below(sub, bound []byte) bool { return len(bound) == 0 || bytes.Compare(sub, bound) < 0 }

func (s span) within(r kv.Range) []kv.Element {
	compare := func(e kv.Element, sub []byte) int { return bytes.Compare(e.Sub, sub) }
	first, _ := slices.BinarySearchFunc(s.rows, r.From, compare)
	rows := s.rows[first:]
	if len(r.To) > 0 {
		end, _ := slices.BinarySearchFunc(rows, r.To, compare)
		rows = rows[:end]
	}
	return rows
}

func (c *elementCache) find(r kv.Range) (span, bool) {
	for _, s := range slices.Backward(c.spans) {
		if s.covers(r) {
			return s, true
		}
	}
	return span{}, false
}

func pointRange(sub []byte) kv.Range {
	return kv.Range{From: sub, To: append(slices.Clip(sub), 0), Hint: 1}
}

// lookUp returns the row with a subkey or none, and whether that is known.
func (c *elementCache) lookUp(sub []byte) (rows []kv.Element, known bool) {
	r := pointRange(sub)
	if s, ok := c.find(r); ok {
		return s.within(r), true
	}
	rows, known = c.points[string(sub)]
	return rows, known
}

func (a remote) Element(db uint8, name []byte, header kv.Value, sub []byte) ([]byte, bool) {
	if header.IsSinglePage() {
		return a.singlePage(a.useBytes(db, name)), true
	}
	k := a.open(db, name)
	rows, known := k.elements.lookUp(sub)
	if !known {
		a.Prefetch(db, name, header, [][]byte{sub})
		rows, _ = k.elements.lookUp(sub)
	}
	if len(rows) == 0 {
		return nil, false
	}
	if at := dict.RowExpiry(&k.state.Value, sub, rows[0].Value); at > k.now {
		k.commitBefore(at)
	}
	return rows[0].Value, true
}

// singlePage loads the page of a string as any other large value, or interrupts the command.
func (a remote) singlePage(k *key) []byte {
	a.load([]kv.Key{k.op.Key}, true)
	if a.err != nil {
		panic(interrupt{})
	}
	return k.state.Elements[0].Value
}

// Prefetch implements kv.Prefetcher. Afterwards the cache knows all those rows.
func (a remote) Prefetch(db uint8, name []byte, _ kv.Value, subs [][]byte) {
	k := a.open(db, name)
	c, stored := &k.elements, k.state.Value
	subs = slices.DeleteFunc(subs, func(sub []byte) bool {
		_, known := c.lookUp(sub)
		return known
	})
	if len(subs) == 0 {
		return
	}
	if k.worthWhole(len(c.points) + len(subs) - 1) {
		a.readWhole(k)
		return
	}
	rowBytes := stored.Bytes/max(stored.Len, 1) + 1
	for round := range slices.Chunk(subs, int(min(int64(kv.SmallRoom)/rowBytes+1, lookupsPerRound))) {
		a.fetchPoints(k, round)
	}
}

// readWhole brings all rows of a key into its cache.
func (a remote) readWhole(k *key) {
	k.elements.whole = true
	a.Elements(k.op.Key.DB, []byte(k.op.Key.Name), k.state.Value, kv.Range{Hint: maxPage}, func(_, _ []byte) bool { return true })
}

// fetchPoints looks up rows in one round trip, or interrupts the command.
func (a *Attempt) fetchPoints(k *key, subs [][]byte) {
	queries := make([]Query, len(subs))
	for i, sub := range subs {
		queries[i] = a.scanQuery(k, pointRange(bytes.Clone(sub)))
	}
	if k.elements.points == nil {
		k.elements.points = map[string][]kv.Element{}
	}
	a.awaitScan(k.state.Value, 1)
	for i, answer := range a.fetch(k, queries) {
		k.elements.points[string(subs[i])] = answer.Elements
		a.take(2*elementMemory + len(subs[i]))
		a.advance(missBytes)
	}
}

func (a remote) Elements(db uint8, name []byte, _ kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	k := a.open(db, name)
	if size := min(r.Hint*int(k.state.Value.PageSize()), int(k.state.Value.StringSize())); k.state.Value.Type == kv.Paged && size > a.assembled {
		a.take(size - a.assembled)
		a.assembled = size
	}
	scans := len(k.elements.spans)
	if scans >= minScans && !k.elements.whole && k.worthWhole(scans) {
		a.readWhole(k)
	}
	for below(r.From, r.To) {
		s, ok := k.elements.find(r)
		if !ok {
			r.Hint = min(max(r.Hint, minPage<<min(len(k.elements.spans), 4)), maxPage)
			s = a.scan(k, r)
			k.elements.spans, r.Hint = append(k.elements.spans, s), 2*r.Hint
		}
		rows, next := slices.All(s.within(r)), s.bounds.To
		if r.Reverse {
			rows, next = slices.Backward(s.within(r)), s.bounds.From
			r.To = next
		} else {
			r.From = next
		}
		for _, e := range rows {
			if !fn(e.Sub, e.Value) {
				return
			}
		}
		if len(next) == 0 {
			return
		}
	}
}

// scanQuery asks for rows of the revision that the attempt has seen.
func (a *Attempt) scanQuery(k *key, r kv.Range) Query {
	return Query{Kind: Scan, Owner: a.owner, Ops: []Op{{Key: k.op.Key, Level: Content, Exists: true, Digest: k.op.Digest}}, Range: r}
}

// scan reads the first page of a range, or interrupts the command.
func (a *Attempt) scan(k *key, r kv.Range) span {
	r.From, r.To = bytes.Clone(r.From), bytes.Clone(r.To)
	a.awaitScan(k.state.Value, r.Hint)
	answers := a.fetch(k, []Query{a.scanQuery(k, r)})
	s := span{r, answers[0].Elements}
	if r.Reverse {
		slices.Reverse(s.rows)
	}
	switch {
	case answers[0].More && r.Reverse:
		s.bounds.From = s.rows[0].Sub
	case answers[0].More:
		s.bounds.To = r.After(s.rows[len(s.rows)-1].Sub).From
	}
	return s
}

// fetch returns the answers to scans of a key and counts their rows, or interrupts the command.
func (a *Attempt) fetch(k *key, scans []Query) []Answer {
	answers := a.query(scans)
	for i := range answers {
		a.countRead(ElementBytes(answers[i].Elements...))
		a.advance(len(answers[i].Elements) * rowWeight)
	}
	if a.read > kv.MaxReply && k.state.Value.Type != kv.Paged { // beyond any room, for the command's copy
		size := footprint(answers)
		a.take(size)
		a.spare += size
	}
	if a.err != nil {
		panic(interrupt{})
	}
	return answers
}
