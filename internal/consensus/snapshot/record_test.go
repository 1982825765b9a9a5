package snapshot

import (
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"shardkv/internal/consensus/raftlog"
)

// If this fails, replicas of before an upgrade do not open.
func TestRecordFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), floorFile)
	if rec, err := readRecord(path); err != nil || !reflect.DeepEqual(rec, record{}) {
		t.Fatalf("no file: %+v, %v", rec, err)
	}
	want := record{index: 7, term: 2, membership: []byte("who"), membershipIndex: 5, size: 3, sum: 9}
	if err := writeRecord(path, want); err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const stored = "01" + "0000000000000007" + "0000000000000002" + "0377686f" + "0000000000000005" + "0000000000000003" + "00000009" + "6fefbab8"
	if got := hex.EncodeToString(b); got != stored {
		t.Errorf("stored as\n%s, want\n%s", got, stored)
	}
	if rec, err := readRecord(path); err != nil || !reflect.DeepEqual(rec, want) {
		t.Errorf("read %+v, %v", rec, err)
	}
	b[3] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readRecord(path); !errors.Is(err, raftlog.ErrDamaged) {
		t.Errorf("damaged: %v", err)
	}
}

func FuzzDecodeRecord(f *testing.F) {
	f.Add(record{index: 7, term: 1, membership: []byte("m"), size: 3, sum: 9}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		rec, err := decodeRecord(b)
		if err != nil {
			return
		}
		// Not compared with b, where a varint may be padded.
		if again, err := decodeRecord(rec.encode()); err != nil || !reflect.DeepEqual(again, rec) {
			t.Fatalf("%+v became %+v, %v", rec, again, err)
		}
	})
}
