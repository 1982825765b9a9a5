package calltest

import (
	"encoding/json"
	"path/filepath"
	"testing"
)

type nested[T any] struct{ Groups map[uint32][]*T }

func nestedJSON[T any]() Codec[nested[T]] {
	return Codec[nested[T]]{
		Encode: func(v nested[T]) ([]byte, error) { return json.Marshal(v) },
		Decode: func(b []byte) (v nested[T], err error) {
			err = json.Unmarshal(b, &v)
			return v, err
		},
	}
}

func TestOnlyAddedFieldsMatchARecording(t *testing.T) {
	path := filepath.Join(t.TempDir(), "message")
	if err := save(jsonFormat, path, nestedJSON[struct{ A, B int64 }]()); err != nil {
		t.Fatal(err)
	}
	if err := compare(jsonFormat, path, nestedJSON[struct{ C, B, A int64 }]()); err != nil {
		t.Errorf("a field added: %v", err)
	}
	for change, err := range map[string]error{
		"renamed":  compare(jsonFormat, path, nestedJSON[struct{ A, C int64 }]()),
		"dropped":  compare(jsonFormat, path, nestedJSON[struct{ A int64 }]()),
		"narrowed": compare(jsonFormat, path, nestedJSON[struct{ A, B int32 }]()),
		"retyped":  compare(jsonFormat, path, nestedJSON[struct{ A, B string }]()),
	} {
		if err == nil {
			t.Errorf("a field %s: no error", change)
		}
	}
}
