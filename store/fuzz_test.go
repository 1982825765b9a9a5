package store

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"testing"
)

func FuzzRecord(f *testing.F) {
	c := record{Meta: testMeta(77), Manifest: beginning{Length: 70, Sum: 1, Head: 2}}
	f.Add(c.encode())
	f.Add(record{}.encode())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := decodeRecord(b)
		if err != nil {
			return
		}
		again, err := decodeRecord(c.encode())
		if err != nil || !reflect.DeepEqual(c, again) {
			t.Fatalf("%+v became %+v, %v", c, again, err)
		}
	})
}

// FuzzStream: any bytes are a stream or refused, within bounded memory.
func FuzzStream(f *testing.F) {
	s := open(f, f.TempDir())
	apply(f, s, 0, 20, every(5))
	good := exported(f, s).Bytes()
	f.Add(good)
	f.Add(good[:len(good)-3])
	f.Add([]byte(streamMagic + "\x01m\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"))
	f.Fuzz(func(t *testing.T, b []byte) {
		in, err := newFrameReader(bytes.NewReader(b))
		for err == nil {
			var body []byte
			if _, body, err = in.next(); len(body) > maxFrame {
				t.Fatalf("frame of %d bytes", len(body))
			}
		}
	})
}

// FuzzManifest: what is whole of any bytes is their beginning, and whole itself.
func FuzzManifest(f *testing.F) {
	s := open(f, f.TempDir())
	apply(f, s, 0, 5, every(2))
	spill(f, s)
	b, err := os.ReadFile(filepath.Join(s.db.Load().dir, manifestName))
	if err != nil || len(wholeSets(b)) != len(b) {
		f.Fatalf("%d of %d bytes are whole: %v", len(wholeSets(b)), len(b), err)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		w := wholeSets(b)
		if !bytes.HasPrefix(b, w) || len(wholeSets(w)) != len(w) {
			t.Fatalf("%q of %q is whole", w, b)
		}
	})
}

func FuzzTable(f *testing.F) {
	s := open(f, f.TempDir())
	apply(f, s, 0, 200, every(5))
	spill(f, s)
	names, _ := filepath.Glob(filepath.Join(s.db.Load().dir, "*.sst"))
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
		f.Add(b[:len(b)/2])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		path := filepath.Join(t.TempDir(), "t")
		if err := os.WriteFile(path, b, 0o644); err != nil {
			t.Fatal(err)
		}
		_ = checkTable(t.Context(), path, &pacer{})
		_, _ = openBlock(b)
	})
}
