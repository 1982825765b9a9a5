package store

import (
	"bytes"
	"fmt"
	"maps"
	"testing"

	"shardkv/internal/base/export"
)

// announced is an export.Writer that calls between after the header.
type announced struct {
	bytes.Buffer
	header  export.Header
	between func()
}

func (p *announced) Begin(h export.Header) error {
	p.header = h
	p.between()
	return nil
}

// If this fails, a snapshot is not what was announced, or loses a row between two scans.
func TestExportIsWhatItAnnounces(t *testing.T) {
	from, to := open(t, t.TempDir()), open(t, t.TempDir())
	const rows = 2*scanFrames + 1
	writeAll := func() {
		for i := range rows {
			index := from.Meta().Index + 1
			b := from.Begin()
			b.Put(fmt.Append(nil, "row", i), bytes.Repeat([]byte{byte(index)}, frameTarget))
			if err := b.Commit(testMeta(index)); err != nil {
				t.Fatal(err)
			}
		}
		flush(t, from)
	}
	writeAll()
	want := from.View()
	defer want.Close()
	w := &announced{between: writeAll}
	if _, err := from.Export(w); err != nil {
		t.Fatal(err)
	}
	if w.header.Index != rows || w.header.DiskBytes == 0 {
		t.Errorf("the header is %+v", w.header)
	}
	if err := to.Install(w); err != nil {
		t.Fatal(err)
	}
	got := to.View()
	defer got.Close()
	if !maps.Equal(rowsOf(t, got), rowsOf(t, want)) {
		t.Error("the rows differ")
	}
}

// If this fails, the sender of a long copy keeps every version that is written meanwhile.
func TestExportKeepsOneVersionOfEachRow(t *testing.T) {
	const size = 100_000
	s := open(t, t.TempDir())
	overwrite := func() {
		for range 4 {
			b := s.Begin()
			b.Put([]byte("row"), make([]byte, size))
			if err := b.Commit(testMeta(s.Meta().Index + 1)); err != nil {
				t.Fatal(err)
			}
			if err := s.db.Load().compact(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if _, data := s.TableBytes(); data/size > 2 {
			t.Errorf("the tables hold %d versions", data/size)
		}
	}
	overwrite()
	if _, err := s.Export(&announced{between: overwrite}); err != nil {
		t.Fatal(err)
	}
}
