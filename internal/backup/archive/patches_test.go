package archive

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/backup"
	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/internal/tooling/testsize"
)

// listRecords has a record for each element, by position. An empty one stands for a deletion.
func listRecords(key string, form backup.Form, elements map[int]string) (records []backup.Record) {
	for i, position := range slices.Sorted(maps.Keys(elements)) {
		rec := backup.Record{Key: []byte(key), Type: kv.List, Form: form, Offset: int64(i)}
		var item [][]byte
		if elements[position] != "" {
			item = append(item, []byte(elements[position]))
		}
		if form == backup.Plain {
			rec.Add(item)
		} else {
			rec.AddKeyed(binary.BigEndian.AppendUint32(nil, uint32(position)), item)
		}
		records = append(records, rec)
	}
	return records
}

// modelList is a list, and what History should say of it.
type modelList struct {
	elements map[int]string
	keyed    bool
	value    string
	changes  []string
}

// change returns the records of the next point.
func (l *modelList) change(rnd *rand.Rand, key string) []backup.Record {
	random := map[int]string{rnd.IntN(20): fmt.Sprint(rnd.Int()), rnd.IntN(20): fmt.Sprint(rnd.Int())}
	switch n := rnd.IntN(12); {
	case n == 0:
		return nil
	case n == 1:
		l.elements = nil
		l.keyed = false
		return []backup.Record{{Key: []byte(key), Deleted: true}}
	case n > 4 && l.keyed:
		random[rnd.IntN(20)] = ""
		maps.Copy(l.elements, random)
		maps.DeleteFunc(l.elements, func(_ int, e string) bool { return e == "" })
		return listRecords(key, backup.Patch, random)
	case n%2 == 0 || len(l.elements) == 0:
		l.elements = random
	}
	l.keyed = rnd.IntN(3) > 0
	if l.keyed {
		return listRecords(key, backup.Keyed, l.elements)
	}
	return listRecords(key, backup.Plain, l.elements)
}

func TestPatchesEqualModel(t *testing.T) {
	c, rnd := newTestChain(t), rand.New(rand.NewPCG(3, 4))
	lists := make([]modelList, 8)
	for point := range 40 {
		var records []backup.Record
		for i := range lists {
			records = append(records, lists[i].change(rnd, fmt.Sprint(i))...)
		}
		p := c.add(nil, 200, slices.Values(records))
		m := &merged{Options: c.Options, seen: newSeenKeys([]int{0, 3, seenInMemory}[point%3])}
		must(t, m.open(t.Context(), p))
		got, stop := map[string]string{}, rnd.IntN(len(m.files))
		for _, files := range [][2]int{{0, stop}, {stop, len(m.files)}} { // as a restore that resumes
			must(t, m.each(t.Context(), "", files[0], func(file int, rec backup.Record) error {
				if file >= files[1] {
					return nil
				}
				return rec.EachPart(func(_ int, part []byte) { got[string(rec.Key)] += string(part) })
			}))
		}
		m.close()
		for i := range lists {
			l, want := &lists[i], ""
			for _, position := range slices.Sorted(maps.Keys(l.elements)) {
				want += l.elements[position]
			}
			if got[fmt.Sprint(i)] != want {
				t.Fatalf("point %d, list %d: got %q, want %q", point, i, got[fmt.Sprint(i)], want)
			}
			if want != l.value {
				l.changes = append(l.changes, fmt.Sprint(p.Time.Unix(), len(l.elements), len(want)))
			}
			l.value = want
		}
	}
	for i, l := range lists {
		changes, err := History(t.Context(), c.Options, kv.Key{Name: fmt.Sprint(i)})
		var got []string
		for _, change := range changes {
			got = append(got, fmt.Sprint(change.Time.Unix(), change.Items, change.Bytes))
		}
		if err != nil || !slices.Equal(got, l.changes) {
			t.Errorf("the history of list %d (%v):\n got %q\nwant %q", i, err, got, l.changes)
		}
	}
	_, err := Verify(t.Context(), c.Options)
	must(t, err)
}

func TestBadPatchIsRefusedBeforeAnyWrite(t *testing.T) {
	for name, fault := range map[string]struct {
		baseKey  string
		baseForm backup.Form
		damage   func(path string) error
		want     string
	}{
		"missing":    {"l", backup.Keyed, os.Remove, "is missing"},
		"cut":        {"l", backup.Keyed, func(path string) error { return os.Truncate(path, 5) }, "was cut"},
		"no copy":    {"other", backup.Keyed, nil, "have no copy"},
		"plain copy": {"l", backup.Plain, nil, "have no copy"},
	} {
		c := newTestChain(t)
		c.Post = func(_ context.Context, path string, _, _ any) error { return fmt.Errorf("%s was called", path) }
		c.add(nil, 100, slices.Values(listRecords(fault.baseKey, fault.baseForm, map[int]string{1: "a"})))
		c.add(nil, 100, slices.Values(listRecords("l", backup.Patch, map[int]string{2: "b"})))
		path := c.Storage.path(c.last.Files[0].Name)
		from := Source{At: At{given: true, latest: true}}
		c.add(nil, 100, slices.Values(listRecords("l", backup.Patch, map[int]string{3: "c"})))
		if fault.damage != nil {
			must(t, fault.damage(path))
		}
		_, whole := Restore(t.Context(), c.Options, from)
		_, _, matched := RestoreKeys(t.Context(), c.Options, from, Match{Keys: glob.Filter{Match: []string{"l"}}})
		_, verified := Verify(t.Context(), c.Options)
		for _, err := range []error{whole, matched, verified} {
			if text := fmt.Sprint(err); !strings.Contains(text, path) || !strings.Contains(text, fault.want) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestCopyInAReplacedShardTakesNoPatch(t *testing.T) {
	c := newTestChain(t)
	c.add(nil, 100, slices.Values(listRecords("l", backup.Keyed, map[int]string{1: "a"})))
	c.add(backup.Replaced{c.last.shardOf([]byte("l")): backup.AllDatabases}, 100, slices.Values([]backup.Record{}))
	p := c.add(nil, 100, slices.Values(listRecords("l", backup.Patch, map[int]string{2: "b"})))
	read := Read(t.Context(), c.Options, p, func(backup.Record) error { return nil })
	good, verified := Verify(t.Context(), c.Options)
	if strings.Count(fmt.Sprint(read, verified), "have no copy") != 2 || good.Points != 2 {
		t.Errorf("reading: %v; verifying: %d good points, %v", read, good.Points, verified)
	}
}

func TestPatchedKeyTakesBoundedMemory(t *testing.T) {
	const elementBytes, most = 64 << 10, 32 << 20
	elements, points := testsize.Pick(48<<20, 2<<30)/elementBytes, testsize.Pick(100, 1000)
	element := strings.Repeat("x", elementBytes)
	c := newTestChain(t)
	p := c.add(nil, backup.PageBytes, func(yield func(backup.Record) bool) {
		for i := range elements {
			rec := listRecords("l", backup.Keyed, map[int]string{i: element})[0]
			rec.Offset = int64(i)
			yield(rec)
		}
	})
	for i := range points - 1 {
		p = c.add(nil, backup.PageBytes, slices.Values(listRecords("l", backup.Patch, map[int]string{i: "", elements + i: element})))
	}
	before, calls := liveHeap(), 0
	sample := func() {
		calls++
		if calls%100 == 0 && liveHeap()-before > most {
			t.Fatalf("the heap has grown by %d MiB", (liveHeap()-before)>>20)
		}
	}
	c.Progress = func(Progress) { sample() }
	read := 0
	must(t, Read(t.Context(), c.Options, p, func(rec backup.Record) error {
		read += rec.Count
		sample()
		return nil
	}))
	changes, err := History(t.Context(), c.Options, kv.Key{Name: "l"})
	if err != nil || read != elements || changes[len(changes)-1].Items != int64(elements) {
		t.Errorf("read %d of %d elements; history: %v", read, elements, err)
	}
}

func TestOldestBadPatchIsNamed(t *testing.T) {
	c := newTestChain(t)
	p := c.add(nil, 100, slices.Values([]backup.Record{}))
	for _, key := range []string{"oldest", "a", "z"} {
		p = c.add(nil, 100, slices.Values(listRecords(key, backup.Patch, map[int]string{1: "a"})))
	}
	for range 50 {
		read := Read(t.Context(), c.Options, p, func(backup.Record) error { return nil })
		_, verified := Verify(t.Context(), c.Options)
		if strings.Count(fmt.Sprint(read, verified), `"oldest"`) != 2 {
			t.Fatalf("reading: %v; verifying: %v", read, verified)
		}
	}
}

func TestHistoryCountsOnlyTheEntriesOfAStream(t *testing.T) {
	c := newTestChain(t)
	add := func(form backup.Form, kinds ...string) {
		rec := backup.Record{Key: []byte("s"), Type: kv.Stream, Form: form}
		for _, kind := range kinds {
			if item := [][]byte{[]byte(kind)}; form == backup.Plain {
				rec.Add(item)
			} else {
				rec.AddKeyed(item[0], item)
			}
		}
		c.add(nil, 100, slices.Values([]backup.Record{rec}))
	}
	add(backup.Plain, "stream", "group")
	add(backup.Keyed, "consumer", "entry", "group")
	add(backup.Patch, "pending")
	got, err := History(t.Context(), c.Options, kv.Key{Name: "s"})
	if err != nil || len(got) != 3 || got[0].Items != 0 || got[1].Items != 1 || got[2].Items != 1 {
		t.Errorf("got %+v, %v", got, err)
	}
}

// The manual states this cost.
func TestMemoryForEachLargeKey(t *testing.T) {
	const keys, nameBytes, most = 15_000, 16, 150
	p := patches{keys: map[kv.Key]*patchedKey{}}
	defer p.temp.close()
	from := &file{Name: "file"}
	before := liveHeap()
	for i := range keys {
		rec := listRecords(fmt.Sprintf("%*d", nameBytes, i), backup.Patch, map[int]string{1: "a"})[0]
		must(t, p.gather(nil, 2, from, rec))
	}
	if each := (liveHeap()-before)/keys - nameBytes; each > most {
		t.Errorf("each of %d keys takes %d bytes beside its name", len(p.keys), each)
	}
}

func liveHeap() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // what earlier tests left in pools goes only with the second
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
