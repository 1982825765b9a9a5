package archive

import (
	"context"
	"flag"
	"fmt"
	"io"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

const chainShards = 4

// testChain writes restore points without a cluster, one second apart.
type testChain struct {
	Options
	t    testing.TB
	last manifest
}

// unsyncedFolder saves the time of syncs.
type unsyncedFolder struct{ folder }

func (f unsyncedFolder) put(_ context.Context, name string, data []byte) error {
	if err := os.MkdirAll(filepath.Dir(f.path(name)), 0o700); err != nil {
		return err
	}
	return os.WriteFile(f.path(name), data, 0o600)
}

func newTestChain(t testing.TB) *testChain {
	c := &testChain{t: t, Options: Options{Storage: unsyncedFolder{folder(t.TempDir())}, Progress: func(Progress) {}, Warn: func(string) {}}}
	must(t, (&catalogWriter{storage: c.Storage}).write(t.Context(), catalog{Follower: "test", Oldest: 1}))
	return c
}

// add writes the next point. A file ends with the record that reaches fileBytes.
func (c *testChain) add(replaced backup.Replaced, fileBytes int, records iter.Seq[backup.Record]) Point {
	n := c.last.Number + 1
	m := newManifest(backup.Cut{ID: uint64(n), Time: 1000 * n, Shards: chainShards})
	m.Version, m.Number, m.Base, m.Replaced = withPoints, n, n, replaced
	if n > 1 {
		m.extend(&c.last, c.last.Base)
	}
	var data []byte
	flush := func(atLeast int) {
		if len(data) >= atLeast {
			f, err := writeFile(c.t.Context(), c.Storage, m.fileName(1, len(m.Files)), data)
			must(c.t, err)
			m.add(f)
			data = data[:0]
		}
	}
	for rec := range records {
		data = rec.Append(data)
		flush(fileBytes)
	}
	flush(1)
	must(c.t, writePoint(c.t.Context(), c.Storage, &m))
	c.last = m
	return m.point()
}

func itemRecord(key kv.Key, t kv.Type, offset int, item string) backup.Record {
	rec := backup.Record{DB: key.DB, Key: []byte(key.Name), Type: t, Offset: int64(offset)}
	rec.Add([][]byte{[]byte(item)})
	return rec
}

// changeLists changes a model at random, and returns the increment. The model has the encoded records of each key.
func changeLists(rnd *rand.Rand, model map[kv.Key]string) (replaced backup.Replaced, records []backup.Record) {
	replaced = backup.Replaced{shard.ID(rnd.IntN(chainShards)): backup.Databases{rnd.Uint64N(4)}}
	maps.DeleteFunc(model, func(k kv.Key, _ string) bool { return replaced.Has(shard.Of([]byte(k.Name), chainShards), k.DB) })
	for _, i := range rnd.Perm(80)[:rnd.IntN(40)] {
		key := kv.Key{DB: uint8(i % 2), Name: fmt.Sprint(i / 2)}
		delete(model, key)
		pieces, expireAt := rnd.IntN(4), rnd.Int64N(2)
		if pieces == 0 {
			records = append(records, backup.Record{DB: key.DB, Key: []byte(key.Name), Deleted: true})
		}
		for offset := range pieces {
			rec := itemRecord(key, kv.List, offset, fmt.Sprint(rnd.Int()))
			rec.ExpireAt = expireAt
			records = append(records, rec)
			model[key] += string(rec.Append(nil))
		}
	}
	return replaced, records
}

func TestMergedChainEqualsModel(t *testing.T) {
	c, model, rnd := newTestChain(t), map[kv.Key]string{}, rand.New(rand.NewPCG(1, 2))
	for i := range 24 {
		replaced, records := changeLists(rnd, model)
		p := c.add(replaced, 300, slices.Values(records))
		m := &merged{Options: c.Options, seen: newSeenKeys([]int{0, 10, seenInMemory}[i%3])}
		must(t, m.open(t.Context(), p))
		got, half := map[kv.Key]string{}, len(m.files)/2
		for _, files := range [][2]int{{0, half}, {half, len(m.files)}} { // as a restore that resumes
			must(t, m.each(t.Context(), "", files[0], func(file int, rec backup.Record) error {
				if file < files[1] {
					got[rec.Name()] += string(rec.Append(nil))
				}
				return nil
			}))
		}
		m.close()
		if !maps.Equal(got, model) {
			t.Fatalf("point %d:\ngot  %#v\nwant %#v", i, got, model)
		}
	}
}

func TestSpillsShareAFile(t *testing.T) {
	var temp tempFile
	defer temp.close()
	spills, want := newSpills(&temp, 3), make([][]byte, 3)
	for i := range 30_000 {
		want[i%3] = fmt.Append(want[i%3], i)
		_, err := fmt.Fprint(&spills[i%3], i)
		must(t, err)
	}
	for i, s := range spills {
		got, err := io.ReadAll(s.reader())
		if err != nil || !slices.Equal(got, want[i]) || len(s.tail) >= spillBlock {
			t.Errorf("spill %d: read %d of %d bytes, of which %d are in memory: %v", i, len(got), len(want[i]), len(s.tail), err)
		}
	}
}

// There is no cluster, so a restore that called one would panic.
func TestLossInChainStopsRestore(t *testing.T) {
	c := newTestChain(t)
	var names []string
	for i := range 3 {
		p := c.add(nil, 1, slices.Values([]backup.Record{itemRecord(kv.Key{Name: fmt.Sprint(i)}, kv.String, 0, "v")}))
		names = append(names, c.last.Files[0].Name, p.name())
	}
	latest := Source{At: At{given: true, latest: true}}
	for _, name := range names[:len(names)-1] {
		path := c.Storage.path(name)
		must(t, os.Rename(path, path+".away"))
		_, whole := Restore(t.Context(), c.Options, latest)
		_, _, matching := RestoreKeys(t.Context(), c.Options, latest, Match{Keys: glob.Filter{Match: []string{"2"}}})
		if strings.Count(fmt.Sprint(whole, matching), path+" is missing: try an earlier --at") != 2 {
			t.Errorf("without %s: %v; with a pattern: %v", name, whole, matching)
		}
		must(t, os.Rename(path+".away", path))
	}
}

func TestAt(t *testing.T) {
	now := time.Date(2026, 3, 1, 14, 0, 0, 0, time.UTC)
	points := []Point{{ID: "first", Time: now.Add(-time.Hour)}, {ID: "second", Time: now.Add(-time.Millisecond)}, {ID: "ahead", Time: now.Add(time.Second)}}
	for text, want := range map[string]string{
		"latest":                    "ahead",
		"0s":                        "second",
		"1h":                        "first",
		"2d":                        "as old as 2026-02-27T14:00",
		"61m":                       "the oldest is --at 2026-03-01T13:00:00.000Z",
		"2026-03-01T13:59:59.999Z":  "second",
		"2026-03-01T15:59:59+02:00": "first",
		"0001-01-01T00:00:00Z":      "the oldest is",
		"2026-03-01T14":             "want a time",
		"-1m":                       "want a time",
		"":                          "want a time",
	} {
		var p Point
		at, err := ParseAt(text, now)
		if err == nil {
			p, err = at.choose(points)
		}
		if !strings.Contains(fmt.Sprint(p.ID, err), want) {
			t.Errorf("%q: got %q, %v; want %q", text, p.ID, err, want)
		}
	}
}

func TestPlainBackupIsChosenByItsPrintedTime(t *testing.T) {
	s := Summary{Time: time.UnixMilli(46_250)}
	at, err := ParseAt(s.FormatTime(), time.Now())
	must(t, err)
	_, err = at.choose([]Point{{Time: s.Time}})
	must(t, err)
}

func TestRestoreNamesItsPointAndExpiredHashes(t *testing.T) {
	field := func(key string, offset int64, expiry ...[]byte) backup.Record {
		rec := backup.Record{Key: []byte(key), Type: kv.Hash, Offset: offset}
		rec.Add(append([][]byte{{byte(offset)}, []byte("v"), fmt.Append(nil, offset)}, expiry...))
		return rec
	}
	past := []byte("2000")
	c := newTestChain(t)
	c.add(nil, 1, slices.Values([]backup.Record{field("stays", 0, past), field("stays", 1), field("gone", 0, past), field("gone", 1, past)}))
	said := ""
	c.Warn = func(line string) { said += line + "\n" }
	c.Note = c.Warn
	c.Post = func(_ context.Context, _ string, _, out any) error {
		if marker, ok := out.(*backup.Marker); ok {
			*marker = backup.Marker{Exists: true}
		}
		return nil
	}
	at, err := ParseAt("9999-01-01T00:00:00Z", time.Now())
	must(t, err)
	_, err = Restore(t.Context(), c.Options, Source{At: at})
	must(t, err)
	for _, want := range []string{"in the future", "the point of 1970-01-01T00:00:01.000Z", "not restored (1)"} {
		if !strings.Contains(said, want) {
			t.Errorf("%q is missing in:\n%s", want, said)
		}
	}
}

var (
	chainKeys   = flag.Int("chain-keys", 1_000_000, "keys in BenchmarkMergedChain")
	chainPoints = flag.Int("chain-points", 1440, "points in BenchmarkMergedChain")
)

// BenchmarkMergedChain reads a chain in which each point changes 1 % of the keys. It reports the
// memory that the process has taken, and its time relative to only verifying the files.
func BenchmarkMergedChain(b *testing.B) {
	c, next := newTestChain(b), 0
	keys := func(n int) iter.Seq[backup.Record] {
		return func(yield func(backup.Record) bool) {
			for i := 0; i < n && yield(itemRecord(kv.Key{Name: fmt.Sprint("key:", next%*chainKeys)}, kv.String, 0, "value")); i++ {
				next++
			}
		}
	}
	p := c.add(nil, backup.PageBytes, keys(*chainKeys))
	for range *chainPoints - 1 {
		p = c.add(nil, backup.PageBytes, keys(*chainKeys/100))
	}
	start := time.Now()
	_, err := Verify(b.Context(), c.Options)
	must(b, err)
	verifying := time.Since(start)
	for b.Loop() {
		read := 0
		must(b, Read(b.Context(), c.Options, p, func(backup.Record) error { read++; return nil }))
		if read != *chainKeys {
			b.Fatalf("read %d of %d keys", read, *chainKeys)
		}
	}
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	b.ReportMetric(float64(memory.Sys>>20), "peak-MiB")
	b.ReportMetric(b.Elapsed().Seconds()/float64(b.N)/verifying.Seconds(), "x-verify")
}
