// Package formattest holds binary encodings to the bytes that a release wrote. A round trip
// cannot do that, since it passes when encoder and decoder change alike.
//
// Give each field of a value a different content, and never change the released bytes.
package formattest

import (
	"reflect"
	"testing"

	"shardkv/internal/wire"
)

// Bytes checks that an encoder has written the released bytes.
func Bytes(t *testing.T, got []byte, released string) {
	t.Helper()
	if string(got) != released {
		t.Errorf("a released encoding has changed:\n got %+q\nwant %+q", got, released)
	}
}

// Codec checks that v is written as the released bytes, and that those are read as v.
func Codec[T any](t *testing.T, v T, appendTo func(T, []byte) []byte, read func(*wire.Reader) T, released string) {
	t.Helper()
	Bytes(t, appendTo(v, nil), released)
	r := wire.NewReader([]byte(released))
	got := read(r)
	if err := r.Close(); err != nil || !reflect.DeepEqual(got, v) {
		t.Errorf("released bytes are read differently (error: %v):\n got %+v\nwant %+v", err, got, v)
	}
}
