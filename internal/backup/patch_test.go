package backup

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/tooling/pointtest/largekeys"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
)

// naiveChain applies points in memory.
type naiveChain struct {
	plain savedKeys
	items map[kv.Key]map[string][][]byte // of keyed copies, by sort key
}

func (c naiveChain) apply(t *testing.T, key kv.Key, records []Record) {
	first := records[0]
	switch first.Form {
	case Plain:
		c.plain[key] = records
		delete(c.items, key)
		return
	case Keyed:
		c.items[key] = map[string][][]byte{}
	}
	var previous []byte
	for _, rec := range records {
		items, _ := rec.DecodeItems()
		for _, item := range items {
			if c.items[key] == nil || previous != nil && bytes.Compare(previous, item[0]) >= 0 {
				t.Fatalf("%s has no keyed copy, or its sort keys do not ascend", key.Quoted())
			}
			previous = item[0]
			c.items[key][string(item[0])] = item[1:]
		}
	}
	c.plain[key] = nil
	out := Record{DB: first.DB, Key: first.Key, Type: first.Type, ExpireAt: first.ExpireAt}
	for _, sortKey := range slices.Sorted(maps.Keys(c.items[key])) {
		if item := c.items[key][sortKey]; len(item) > 0 && !out.Add(item) {
			c.plain[key] = append(c.plain[key], out)
			out.Items = nil
			out.Next()
		}
	}
	c.plain[key] = append(c.plain[key], out)
}

// exportSince is changes with the differing rows found once, and with pages that end late now and then.
func (h *history) exportSince(p Pin, older *Pin) savedKeys {
	var parent *Parent
	if older != nil {
		var rows []string
		twoScans(older.Rows, p.Rows)(nil, nil, func(row, _ []byte, _ bool) bool {
			rows = append(rows, string(row))
			return true
		})
		parent = &Parent{*older, func(prefix, from []byte, fn func(row, value []byte, exists bool) bool) {
			for i, _ := slices.BinarySearch(rows, string(from)); i < len(rows) && strings.HasPrefix(rows[i], string(prefix)); i++ {
				if value, exists := p.Rows.Get([]byte(rows[i])); !fn([]byte(rows[i]), value, exists) {
					return
				}
			}
		}}
	}
	var records []byte
	for at := (Cursor{}); !at.Done(p.Source); {
		page, err := ExportChanges(p, parent, at, 1<<h.IntN(22), func() bool { return h.IntN(300) == 0 })
		if err != nil {
			h.t.Fatal(err)
		}
		records = append(records, page.Records...)
		at = page.Cursor
	}
	return keysIn(h.t, records)
}

func (h *history) stepLarge() {
	h.now += h.Int64N(100)
	switch n := h.IntN(100); {
	case n < 5:
		h.m.Step(&h.rows, machine.EncodeTick(h.now))
	case n < 12:
		h.try(kv.UpkeepCommand(kv.Key{Name: []string{"l", "z", "x"}[h.IntN(3)]}))
	case n < 17:
		h.prepare()
	case n < 45 && len(h.intents) > 0:
		h.advanceIntent()
	default:
		for _, line := range largekeys.Next(h.Rand) {
			h.try(h.parse(0, line))
		}
	}
}

func TestPatchedKeysEqualAFullExport(t *testing.T) {
	cases := map[string]bool{}
	met := func() bool { return len(cases) == 9 } // six types, and the three cases below
	seeds := testsize.Seeds{Least: testsize.Pick(1, 10), Most: 20}
	if testing.Short() {
		seeds.Least = 1 // the race detector takes minutes for each
	}
	for seed := range seeds.Until(met) {
		h := &history{replica: newReplica(t), Rand: rand.New(rand.NewPCG(seed, 2)), large: true}
		h.m.Step(&h.rows, machine.EncodeUpgrade(h.now, version.Latest))
		chain := naiveChain{savedKeys{}, map[kv.Key]map[string][][]byte{}}
		var older *Pin
		opening := map[int][]string{0: {"RPUSH l a", "HSET h a b", "ZADD z 1 a"}, 1: largekeys.Grow(h.Rand), 2: {"LTRIM l 2100 -1"}}
		for point := range testsize.Pick(10, 40) {
			for _, line := range opening[point] {
				h.try(h.parse(0, line))
			}
			for range h.IntN(20) {
				h.stepLarge()
			}
			if point%4 == 3 {
				h.prepare()
				if len(h.intents) > 0 {
					h.advanceIntent()
				}
			}
			p := h.pin(h.committed...)
			want := keysIn(t, h.export(p.Source, PageBytes)).at(p.View.Clock())
			p.Source.Patches = true
			for key, records := range h.exportSince(p, older) {
				chain.apply(t, key, records)
				if older == nil {
					continue
				}
				old, _ := older.keys(0).Get(0, records[0].Key)
				patched := records[0].Form == Patch
				for name, holds := range map[string]bool{
					old.Type.Name(): patched,
					"intent":        patched && p.keys(0).Locks(key),
					"discarded":     patched && old.Layout != nil && len(old.Layout.Discarded) > 0,
					"was packed":    records[0].Form == Keyed && old.Packed != nil,
				} {
					if holds {
						cases[name] = true
					}
				}
			}
			if got := chain.plain.at(p.View.Clock()); !maps.Equal(got, want) {
				maps.DeleteFunc(got, func(key kv.Key, records string) bool { return want[key] == records })
				t.Fatalf("seed %d, point %d: keys are missing, or these differ: %.60q", seed, point, got)
			}
			older = &p
		}
	}
	if !met() {
		t.Errorf("the points met only %v", cases)
	}
}

func TestPagesOfAPatchReadLittleAhead(t *testing.T) {
	const elements = 64
	r := newReplica(t)
	push := "RPUSH l " + strings.Repeat("x", keyedBytes)
	r.do(0, push)
	older := r.pin()
	for range elements {
		r.do(0, push)
	}
	p := r.pin()
	older.Source.Patches = true
	p.Source.Patches = true
	var read, saved int
	parent := &Parent{older, func(prefix, from []byte, fn func(row, value []byte, exists bool) bool) {
		twoScans(older.Rows, p.Rows)(prefix, from, func(row, value []byte, exists bool) bool {
			read += len(value)
			return fn(row, value, exists)
		})
	}}
	for at := (Cursor{}); !at.Done(p.Source); {
		page, err := ExportChanges(p, parent, at, 1<<20, func() bool { return false })
		if err != nil {
			t.Fatal(err)
		}
		saved += len(page.Records)
		at = page.Cursor
	}
	if saved/keyedBytes != elements || read > 2*saved {
		t.Errorf("%d bytes were scanned to save %d", read, saved)
	}
}

func TestFormat5IsUnchanged(t *testing.T) {
	record := Record{DB: 2, Key: []byte("key"), Type: kv.Hash, Form: Keyed, ExpireAt: 30, Offset: 6}
	record.AddKeyed([]byte("s"), [][]byte{[]byte("f"), []byte("v")})
	formattest.Codec(t, record, func(r Record, b []byte) []byte { return r.Append(b) }, readRecord, "\x02\x03key\x0akeyed hash\x1e\x06\x01\x07\x03\x01s\x01f\x01v")

	r := newReplica(t)
	r.do(0, "RPUSH l first "+strings.Repeat("x", keyedBytes))
	older := r.pin()
	r.do(0, "LPOP l", "RPUSH l last", "PEXPIREAT l 9000")
	p := r.pin()
	older.Source.Patches = true
	p.Source.Patches = true
	keys, _ := changes(t, p, &older, PageBytes, false)
	const position = "\x08\x80\x00\x00\x00\x00\x00\x00"
	const golden = "\x00\x01l\x0apatch list\xa8\x46\x00\x03\x1b" + "\x01\x00" + "\x01" + position + "\x00" + "\x02" + position + "\x02\x04last"
	if got := keys[kv.Key{Name: "l"}][0].Append(nil); string(got) != golden {
		t.Errorf("the patch is %.200q, want %q", got, golden)
	}
}

func TestOnlyEvictableKeysAreSkipped(t *testing.T) {
	r := newReplica(t)
	r.m.Step(&r.rows, machine.EncodeUpgrade(r.now, version.Latest))
	var caches settings.Caches
	set := func(c settings.Cache) {
		caches = caches.With(c, 0)
		r.m.Step(&r.rows, machine.EncodeCaches(r.now, caches))
	}
	var older *Pin
	want := func(text string) {
		t.Helper()
		p := r.pin()
		p.Source.SkipCaches = true
		keys, tally := changes(t, p, older, 1, false)
		var names []string
		for key := range keys.at(0) {
			names = append(names, fmt.Sprint(key.DB, key.Name))
		}
		slices.Sort(names)
		if got := fmt.Sprintf("%v of %d, %+d keys, %d replaced", names, len(keys), tally.Total(), len(tally.Replaced)); got != text {
			t.Errorf("got %s, want %s", got, text)
		}
		older = &p
	}
	set(settings.Cache{DB: 1, Size: 1 << 30})
	set(settings.Cache{DB: 2, Size: 1 << 30, Volatile: true})
	for db := range uint8(3) {
		r.do(db, "SET a v", "SET b v EX 100")
	}
	want("[0a 0b 2a] of 3, +3 keys, 1 replaced")
	r.do(1, "DEL a", "SET b w")
	r.do(2, "EXPIRE a 100", "PERSIST b")
	set(settings.Cache{DB: 1, Size: 1 << 31})
	want("[2b] of 2, +0 keys, 0 replaced")
	set(settings.Cache{DB: 1})
	want("[0a 0b 1b 2b] of 4, +4 keys, 1 replaced")
}
