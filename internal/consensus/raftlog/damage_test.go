package raftlog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"

	"shardkv/internal/tooling/testsize"
)

var termKey = []byte("CurrentTerm")

// If this fails, a replica goes on from a term, a vote or a list of segments
// that it never had.
func TestDamagedMeta(t *testing.T) {
	dir := t.TempDir()
	w := openWAL(t, dir)
	if err := errors.Join(w.StoreLog(sealedEntry(1)), w.SetUint64(termKey, 7), w.Set([]byte("LastVoteCand"), []byte("b"))); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, metaFile)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	try := func(what string, b []byte) {
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := checkLog(dir); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v, want ErrDamaged", what, err)
		}
	}
	for n := range whole {
		try(fmt.Sprint("cut to ", n), whole[:n])
		for bit := range 8 {
			if !testsize.Long() && bit != n%8 {
				continue
			}
			b := slices.Clone(whole)
			b[n] ^= 1 << bit
			try(fmt.Sprintf("bit %d of byte %d", bit, n), b)
		}
	}
	if err := os.WriteFile(path, whole, 0o600); err != nil {
		t.Fatal(err)
	}
	m, err := checkLog(dir)
	if err != nil {
		t.Fatal(err)
	}
	if term, _ := m.GetStable(termKey); binary.LittleEndian.Uint64(term) != 7 {
		t.Errorf("term %v", term)
	}
}

// If this fails, what an append acknowledged is dropped because a bit flipped
// before it; or a torn append, which nobody relies on, costs a replica.
func TestDamagedTail(t *testing.T) {
	dir := t.TempDir()
	w := openWAL(t, dir)
	ends := []int{segmentHeader}
	path := ""
	for i := uint64(1); i <= 5; i++ {
		if err := w.StoreLog(sealedEntry(i)); err != nil {
			t.Fatal(err)
		}
		path = segmentsIn(t, dir)[0]
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		from := ends[i-1]
		if i == 1 {
			from = 0 // the header belongs to the first
		}
		end, _, whole := wholeAppend(b, from, ends[i-1])
		if !whole {
			t.Fatalf("append %d is not whole in the file", i)
		}
		ends = append(ends, end)
	}
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if last, at, damaged := tailDamage(whole); damaged || last != ends[4] || at != ends[5] {
		t.Fatalf("damaged %v, last append from %d to %d, want %d to %d", damaged, last, at, ends[4], ends[5])
	}
	if err := os.Chtimes(path, time.Time{}, time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if _, err := checkLog(dir); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.ModTime().Unix() == 1 {
		t.Errorf("the last append was not written again, it may be nowhere but in memory: %v", err)
	}
	if b, err := os.ReadFile(path); err != nil || !bytes.Equal(b, whole) {
		t.Errorf("the log was changed: %v", err)
	}
	stride := testsize.Pick(7, 1)
	for at := 0; at < ends[4]; at += stride { // all but the last append
		b := slices.Clone(whole)
		b[at] ^= 1 << (at % 8)
		if _, _, damaged := tailDamage(b); !damaged {
			t.Errorf("byte %d flipped: not noticed", at)
		}
	}
	for at := ends[4]; at < ends[5]; at += stride { // may as well be torn
		b := slices.Clone(whole)
		clear(b[at:])
		if _, _, damaged := tailDamage(b); damaged {
			t.Errorf("torn at byte %d: taken for damage", at)
		}
	}
	if err := os.Truncate(path, int64(ends[2])); err != nil {
		t.Fatal(err)
	}
	if _, err := checkLog(dir); !errors.Is(err, ErrDamaged) {
		t.Errorf("cut after an append: %v", err)
	}
}

// If this fails, a segment full of what looks like frames keeps its replica from opening
// for hours.
func TestTailSearchIsBounded(t *testing.T) {
	b := bytes.Repeat([]byte{segment.FrameEntry, 0, 0, 0, 0, 0, 0, 0}, 1<<20)
	if _, at, damaged := tailDamage(b); at != 0 || damaged {
		t.Errorf("whole up to %d, damaged %v", at, damaged)
	}
}

// If this fails, an entry that raft-wal's decoder cannot bear ends the process.
func TestUndecodableEntry(t *testing.T) {
	dir := t.TempDir()
	w := openWAL(t, dir)
	for i := range uint64(3) { // the newest are not read from the file
		if err := w.StoreLog(sealedEntry(i + 1)); err != nil {
			t.Fatal(err)
		}
	}
	f, err := os.OpenFile(segmentsIn(t, dir)[0], os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt(bytes.Repeat([]byte{0xff}, 11), segmentHeader+frameHeader); err != nil { // a number without end
		t.Fatal(err)
	}
	e := &Log{store: w, guard: &guard{}}
	if err := e.GetLog(1, &raft.Log{}); !errors.Is(err, ErrDamaged) {
		t.Errorf("%v, want ErrDamaged", err)
	}
}

// If this fails, the end of a torn append stays in the log, or a whole one is cleared.
func TestTrimZeros(t *testing.T) {
	sizes := []int{0, 1, 4095, 4096, 4097, 3 * 4096}
	for _, used := range sizes {
		for _, zeros := range sizes {
			b := make([]byte, used+zeros)
			if used > 0 {
				b[used-1] = 1
			}
			if got := len(trimZeros(b)); got != used {
				t.Errorf("%d bytes before %d zeros: %d are left", used, zeros, got)
			}
		}
	}
}

// A log of an older version is no damage: made anew on all replicas at once,
// since their program was changed, nothing would be left.
func TestOlderLogIsNoDamage(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{olderMeta, "00000000000000000001-0000000000000000.wal"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, err := checkLog(dir)
	if err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "older version of shardkv") {
		t.Errorf("a log with %s: %v", olderMeta, err)
	}
}
