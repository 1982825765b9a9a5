package archive

import (
	"context"
	"fmt"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

// Source says what a restore reads.
type Source struct {
	At        At
	ExtendTTL time.Duration // is added to the expiry time of each key and field that was alive then
	Settings  bool          // the saved settings are restored too

	// Caches returns those of the cluster, so that none gets a key that it may evict and that was safe. Nil skips the check.
	Caches func() ([]backup.Cache, error)

	once bool // the records of ONCE are read too
}

// Read verifies a point and calls fn for its records, which are valid during the call.
// They are those of a full backup of that instant in another order, and perhaps some expired ones.
func Read(ctx context.Context, o Options, p Point, fn func(backup.Record) error) error {
	m := &merged{Options: o, seen: newSeenKeys(seenInMemory)}
	if err := m.open(ctx, p); err != nil {
		return err
	}
	defer m.close()
	return m.each(ctx, "reading", 0, func(_ int, rec backup.Record) error { return fn(rec) })
}

// choose returns the point that At asks for, and all points.
func (s Source) choose(ctx context.Context, o Options) (Point, []Point, error) {
	points, err := List(ctx, o)
	if err != nil {
		return Point{}, nil, err
	}
	if line := s.At.assumption(); line != "" {
		o.note(line)
	}
	p, err := s.At.choose(points)
	if err != nil {
		return Point{}, nil, err
	}
	if line := s.At.warning(p, points); line != "" {
		o.Warn(line)
	}
	if p.number > 0 {
		o.note("reading the point of " + exactTime(p.Time))
	}
	return p, points, nil
}

// open verifies the chosen point. It also returns all points.
func (s Source) open(ctx context.Context, o Options, filter func(db uint8, key []byte) bool) (*merged, []Point, error) {
	p, points, err := s.choose(ctx, o)
	if err != nil {
		return nil, nil, err
	}
	if !p.Full {
		o.note(fmt.Sprintf("its chain has %d points, and the sizes below count them all", p.number-max(p.base, chainStart(points, p.number))+1))
	}
	m := &merged{Options: o, source: s, filter: filter, seen: newSeenKeys(seenInMemory)}
	return m, points, m.open(ctx, p)
}

// merged reads a chain of points as one backup. It goes from the newest point to the oldest, and
// takes each key from the first that mentions it, even as deleted or expired. A patch is applied
// to the next older copy. A plain backup is a chain of one point.
type merged struct {
	Options
	source  Source
	filter  func(db uint8, key []byte) bool // nil takes all keys
	seen    *seenKeys
	patches patches

	Summary            // of the newest point, with the sizes of the whole chain
	chain   []manifest // newest first
	files   []file
	points  []int // the index in chain of each file

	features  backup.Features
	databases kv.DBSet // of the wanted keys
	lasting   kv.DBSet // of those among them that have no expiry

	wantedKeys int64 // as the last call of each has counted them, if there is a filter

	deferredCaches []backup.Cache // whose settings wait for the keys
}

// open checks every file of a point's chain, which is also the first pass of seen, and gathers the patches.
func (m *merged) open(ctx context.Context, p Point) (err error) {
	m.chain, err = readChain(ctx, m.Storage, p)
	if err != nil {
		return err
	}
	m.Summary = m.chain[0].Summary
	m.ofPoint = p.number > 0
	m.listFiles()
	hint := hintDamage
	if m.ofPoint {
		hint = hintDamagedPoint
	}
	m.patches.keys = map[kv.Key]*patchedKey{}
	err = m.verify(ctx, m.files, hint, m.pass(func(file int, rec backup.Record, newest bool) error {
		if !rec.Deleted && newest || rec.Form == backup.Patch {
			m.features.Add(rec)
			m.databases.Add(rec.DB)
			if rec.BeginsKey() && rec.ExpireAt == 0 && !backup.IsMarker(rec.DB, rec.Key) {
				m.lasting.Add(rec.DB)
			}
		}
		return m.patches.gather(m.Storage, m.numberOf(file), &m.files[file], rec)
	}))
	if err == nil {
		err = m.patches.check(m.Storage)
	}
	if err == nil {
		err = m.seen.resolve(ctx)
	}
	if err != nil {
		m.close()
	}
	return err
}

func (m *merged) listFiles() {
	m.Bytes, m.StoredBytes = 0, 0
	for i, point := range m.chain {
		m.Bytes += point.Bytes
		m.StoredBytes += point.StoredBytes
		for _, f := range point.Files {
			m.files = append(m.files, f)
			m.points = append(m.points, i)
		}
	}
}

func (m *merged) close() {
	m.seen.close()
	m.patches.temp.close()
}

// numberOf returns the number of a file's point.
func (m *merged) numberOf(file int) int64 { return m.chain[m.points[file]].Number }

// each calls fn for the records from a file on, with the index of their file.
func (m *merged) each(ctx context.Context, phase string, from int, fn func(file int, rec backup.Record) error) error {
	defer m.seen.rewind()
	m.wantedKeys = 0
	p := patcher{patches: &m.patches}
	p.emit = func(file int, rec backup.Record) error {
		if rec.BeginsKey() {
			m.wantedKeys++
		}
		if file < from {
			return nil
		}
		if m.source.ExtendTTL > 0 {
			if err := rec.ExtendTTL(m.Time.UnixMilli(), m.source.ExtendTTL.Milliseconds()); err != nil {
				return err
			}
		}
		return fn(file, rec)
	}
	take := m.pass(func(file int, rec backup.Record, newest bool) error {
		if !newest || rec.Deleted {
			return nil
		}
		return p.add(m.numberOf(file), file, rec)
	})
	skipped := 0
	if len(m.chain) == 1 && !m.features.SortKeys && m.filter == nil { // otherwise the records or their count depend on the earlier files
		skipped = from
	}
	err := m.eachFile(ctx, phase, m.files[skipped:], func(i int, records []byte, err error) error {
		if err != nil {
			return err
		}
		return take(skipped+i, records)
	})
	if err != nil {
		return err
	}
	return p.endKey()
}

// pass returns a function that must be given the files in order. It passes on the records that are
// wanted and not replaced, and says whether they belong to the newest whole copy or deletion of their key.
func (m *merged) pass(fn func(file int, rec backup.Record, newest bool) error) func(file int, records []byte) error {
	point, replaced := 0, backup.Replaced{} // by the points that are newer than it
	wanted, newest := true, true            // the present key, which may have begun in an earlier file
	return func(file int, records []byte) error {
		for ; point < m.points[file]; point++ {
			for s, databases := range m.chain[point].Replaced {
				replaced[s] = replaced[s].Union(databases)
			}
		}
		return backup.EachRecord(records, func(rec backup.Record) (err error) {
			if rec.Offset == 0 {
				wanted, newest, err = m.classify(rec, point, replaced)
			}
			if err != nil || !wanted {
				return err
			}
			return fn(file, rec, newest)
		})
	}
}

func (m *merged) classify(rec backup.Record, point int, replaced backup.Replaced) (wanted, newest bool, err error) {
	s := m.chain[point].shardOf(rec.Key)
	wanted = !replaced.Has(s, rec.DB) && (m.filter == nil || m.filter(rec.DB, rec.Key)) && (m.source.once || !rec.IsOnce())
	if !wanted || rec.Form == backup.Patch {
		return wanted, false, nil
	}
	mayRecur := point < len(m.chain)-1 && !m.chain[point].replaces(s, rec.DB)
	newest, err = m.seen.isNew(rec.DB, rec.Key, mayRecur)
	return true, newest, err
}

// PartialError ends a restore that has written part of a point. It names the point, since an age
// or "latest" may mean another one next time.
type PartialError struct {
	Err  error
	Time time.Time // of the point
}

func (e PartialError) Error() string {
	return fmt.Sprintf("%v: run the command again with --at %s to go on", e.Err, exactTime(e.Time))
}

func (e PartialError) Unwrap() error { return e.Err }

// hintRepeat adds to an error how to go on.
func (m *merged) hintRepeat(err error) error {
	if m.ofPoint {
		return PartialError{Err: err, Time: m.Time}
	}
	return fmt.Errorf("%w: run the same command again to go on", err)
}

func (m *merged) warnExpired(keys int64) {
	if keys > 0 {
		m.Warn(fmt.Sprintf("keys that have expired are not restored (%d): to get them too, restore with --match and --extend-ttl", keys))
	}
}
