package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
)

var errOutage = errors.New("outage")

// memStorage is a bucket in memory.
type memStorage struct {
	mu       sync.Mutex
	files    map[string][]byte
	requests int
	// fails says whether a request fails. With lostReply, it takes effect all the same.
	fails     func(request int) bool
	lostReply bool
	changed   func(name string)
	refuses   func(name string, data []byte) bool // data is nil for a removal
}

func (s *memStorage) do(ctx context.Context, op func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	s.requests++
	if s.fails == nil || !s.fails(s.requests) {
		return op()
	}
	if s.lostReply {
		_ = op()
	}
	return errOutage
}

func (s *memStorage) path(name string) string { return "mem/" + name }

func (s *memStorage) lock(ctx context.Context, force bool) (lock, error) {
	return acquireLease(ctx, s, force)
}

func (s *memStorage) list(ctx context.Context, dir string) (names []string, err error) {
	err = s.do(ctx, func() error {
		for path := range s.files {
			if name, ok := strings.CutPrefix(path, dir); ok {
				names = append(names, strings.SplitAfter(name, "/")[0])
			}
		}
		return nil
	})
	return names, err
}

func (s *memStorage) first(ctx context.Context, dir string) (string, error) {
	names, err := s.list(ctx, dir)
	if len(names) == 0 {
		return "", err
	}
	return slices.Min(names), err
}

func (*memStorage) overwrites() bool { return false }

func (s *memStorage) get(ctx context.Context, name string, _ int64) (data []byte, err error) {
	err = s.do(ctx, func() error {
		data = s.files[name]
		if data == nil {
			return fs.ErrNotExist
		}
		return nil
	})
	return data, err
}

func (s *memStorage) put(ctx context.Context, name string, data []byte) error {
	return s.do(ctx, func() error {
		if s.refuses != nil && s.refuses(name, data) {
			return errors.New("access denied")
		}
		s.files[name] = data
		if data == nil {
			delete(s.files, name)
		}
		if s.changed != nil {
			s.changed(name)
		}
		return nil
	})
}

func (s *memStorage) remove(ctx context.Context, name string) error { return s.put(ctx, name, nil) }

// fakeCluster has one key and one shard in each group. Each key changes between any two cuts.
type fakeCluster struct {
	id     string
	groups int
	extra  []backup.Record // of the first group, one in each page
	skew   time.Duration

	wholePage func(ctx context.Context) error // optional; precedes each page that has no parent
	settings  *backup.Settings
	lostPins  int // so many groups, from the first on, cannot compare with a parent

	mu     sync.Mutex
	pinned int
}

func stringRecord(db uint8, key string, size int) backup.Record {
	rec := backup.Record{DB: db, Key: []byte(key)}
	rec.Add([][]byte{make([]byte, size)})
	return rec
}

func (c *fakeCluster) post(ctx context.Context, path string, in, out any) error {
	if req, ok := in.(backup.PageRequest); ok && req.Parent == 0 && c.wholePage != nil {
		if err := c.wholePage(ctx); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch path {
	case backup.PathRole:
		out.(*backup.Site).Cluster = c.id
	case backup.PathCut:
		c.pinned++
		cut := backup.Cut{ID: rand.Uint64() | 1, Time: time.Now().Add(c.skew).UnixMilli(), Shards: c.groups, Cluster: c.id, Lasting: true}
		cut.Settings = c.settings
		for i := range c.groups {
			cut.Sources = append(cut.Sources, backup.Source{GID: shard.GID(i + 1), Shards: []shard.ID{shard.ID(i)}})
		}
		*out.(*backup.Cut) = cut
	case backup.PathRelease:
		if !in.(backup.Cut).Saved {
			c.pinned--
		}
	case backup.PathPage:
		*out.(*[]byte) = c.page(in.(backup.PageRequest)).Append(nil)
	}
	return nil
}

func (c *fakeCluster) page(req backup.PageRequest) backup.Page {
	if at := req.Cursor.Offset; req.Source.GID == 1 && int(at) < len(c.extra) {
		return backup.Page{Cursor: backup.Cursor{Offset: at + 1}, Records: c.extra[at].Append(nil)}
	}
	rec := stringRecord(0, fmt.Sprint("key", req.Source.GID), 1)
	page := backup.Page{Cursor: backup.Cursor{Shards: 1}, Records: rec.Append(nil)}
	if int(req.Source.GID) <= c.lostPins {
		page.NoParent = "the pin is lost"
		page.Tally.Replaced = backup.Replaced{req.Source.Shards[0]: backup.AllDatabases}
	}
	return page
}

// rig runs followers of a fake cluster.
type rig struct {
	Options
	t        *testing.T
	mem      *memStorage
	cluster  *fakeCluster
	warnings string
	notes    string
}

// simulate runs a test in virtual time, at a destination with a copy of some files.
func simulate(t *testing.T, files map[string][]byte, test func(*rig)) {
	// Their channels outlive the test, so they must be made outside its bubble.
	_, err := decoder().DecodeAll(encoder().EncodeAll([]byte("x"), nil), nil)
	must(t, err)
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, mem: &memStorage{files: map[string][]byte{}}, cluster: &fakeCluster{id: "first", groups: 2}}
		maps.Copy(r.mem.files, files)
		r.Options = Options{Storage: r.mem, Post: r.cluster.post, Progress: func(Progress) {}, Warn: func(line string) { r.warnings += line + "\n" }}
		r.Note = func(line string) { r.notes += line + "\n" }
		test(r)
	})
}

// follow runs until so many points are saved and pruned.
func (r *rig) follow(s Schedule, points int) (saved []Point, err error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Duration(points+100)*s.Every)
	defer cancel()
	before := r.cluster.pinned // The last cut of each run stays pinned for the next.
	err = Follow(ctx, r.Options, s, func(p Point) {
		saved = append(saved, p)
		if len(saved) == points {
			time.AfterFunc(time.Millisecond, cancel)
		}
	})
	if err == nil && len(saved) < points || r.cluster.pinned-before > 1 {
		r.t.Fatalf("%d of %d points are saved, and %d cuts stay pinned\n%s", len(saved), points, r.cluster.pinned, r.warnings)
	}
	return saved, err
}

func (r *rig) open() *Writer {
	w, err := OpenWriter(r.t.Context(), r.Options)
	must(r.t, err)
	return w
}

// save adds a point a second later for each of the values.
func (r *rig) save(w *Writer, full ...bool) {
	for _, full := range full {
		wake.Sleep(r.t.Context(), time.Second)
		_, err := w.Save(r.t.Context(), full)
		must(r.t, err)
	}
}

// wantRestorable checks each listed point as a restore does, and returns the files that none needs.
func (r *rig) wantRestorable() (points []Point, spare []string) {
	r.t.Helper()
	points, err := List(r.t.Context(), r.Options)
	must(r.t, err)
	files := maps.Clone(r.mem.files)
	delete(files, manifestName)
	maps.DeleteFunc(files, func(name string, _ []byte) bool {
		return strings.HasPrefix(name, leasesDir) || strings.HasPrefix(name, catalogsDir)
	})
	for _, p := range points {
		chain, err := readChain(r.t.Context(), r.Storage, p)
		must(r.t, err)
		delete(files, p.name())
		own := chain[0].Files
		if name := chain[0].Increment; name != "" {
			increment, err := readPoint(r.t.Context(), r.Storage, name)
			must(r.t, err)
			delete(files, name)
			own = append(own, increment.Files...)
		}
		for _, f := range own {
			delete(files, f.Name)
		}
	}
	if v, err := Verify(r.t.Context(), r.Options); err != nil || v.Points != len(points) {
		r.t.Fatalf("%d of %d points are verified: %v", v.Points, len(points), err)
	}
	return points, slices.Collect(maps.Keys(files))
}

func (r *rig) wantError(err error, text string) {
	r.t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		r.t.Fatalf("got %v, want %q", err, text)
	}
}
