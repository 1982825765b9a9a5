// Package wiretest tests the encodings of messages.
package wiretest

import (
	"bytes"
	"testing"

	"shardkv/internal/wire"
)

// Fuzz fuzzes a decoder: whatever it takes is written and read again alike.
func Fuzz[T any](f *testing.F, read func(*wire.Reader) T, write func(T) []byte, seeds ...T) {
	for _, s := range seeds {
		b := write(s)
		r := wire.NewReader(b)
		if again := write(read(r)); r.Close() != nil || !bytes.Equal(again, b) {
			f.Errorf("%+v is not read as written: %v", s, r.Err())
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r := wire.NewReader(b)
		v := read(r)
		if r.Close() != nil {
			return
		}
		once := write(v)
		r = wire.NewReader(once)
		again := write(read(r))
		if err := r.Close(); err != nil || !bytes.Equal(once, again) {
			t.Errorf("%+v: %v", v, err)
		}
	})
}
