package store

import (
	"bytes"
	"reflect"
	"testing"

	"shardkv/store/lsm"
)

func FuzzRecord(f *testing.F) {
	c := record{Meta: testMeta(77), Manifest: lsm.ManifestSum{Length: 70, Sum: 1, Head: 2}}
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
