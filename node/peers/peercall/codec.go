package peercall

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"encoding/json"

	"shardkv/internal/wire"
)

// Codec is the encoding of a request or an answer.
type Codec[T any] struct {
	Encode func(T) ([]byte, error)
	Decode func([]byte) (T, error)
}

// None is a request or an answer without content.
type None struct{}

var (
	// Empty sends no bytes, and ignores any that a later release may send.
	Empty = Codec[None]{
		Encode: func(None) ([]byte, error) { return nil, nil },
		Decode: func([]byte) (None, error) { return None{}, nil },
	}
	// Bytes passes a message on without copying it. It suits one that is built or read in steps.
	Bytes = Codec[[]byte]{
		Encode: func(b []byte) ([]byte, error) { return b, nil },
		Decode: func(b []byte) ([]byte, error) { return b, nil },
	}
	// Bool is one flag. It ignores what follows.
	Bool = Codec[bool]{
		Encode: func(v bool) ([]byte, error) { return wire.AppendBool(nil, v), nil },
		Decode: func(b []byte) (bool, error) { return wire.NewReader(b).Bool(), nil },
	}
	// Uvarint is one number.
	Uvarint = Wire(binary.AppendUvarint, (*wire.Reader).Uvarint)
)

// Wire encodes with package wire. A message that read does not use up is an error.
func Wire[T any](appendTo func([]byte, T) []byte, read func(*wire.Reader) T) Codec[T] {
	return Codec[T]{
		Encode: func(v T) ([]byte, error) { return appendTo(nil, v), nil },
		Decode: func(b []byte) (T, error) {
			r := wire.NewReader(b)
			v := read(r)
			return v, r.Close()
		},
	}
}

// JSON encodes with encoding/json. The names of T's fields become a format: see calltest.Recorded.
func JSON[T any]() Codec[T] {
	return Codec[T]{
		Encode: func(v T) ([]byte, error) { return json.Marshal(v) },
		Decode: func(b []byte) (v T, err error) {
			err = json.Unmarshal(b, &v)
			return v, err
		},
	}
}

// Gob encodes with encoding/gob. The names of T's fields become a format, as with JSON.
func Gob[T any]() Codec[T] {
	return Codec[T]{
		Encode: func(v T) ([]byte, error) {
			var b bytes.Buffer
			err := gob.NewEncoder(&b).Encode(v)
			return b.Bytes(), err
		},
		Decode: func(b []byte) (v T, err error) {
			err = gob.NewDecoder(bytes.NewReader(b)).Decode(&v)
			return v, err
		},
	}
}
