package calltest

import (
	"path/filepath"
	"testing"
)

type nested[T any] struct{ Groups map[uint32][]*T }

func TestOnlyAddedFieldsMatchARecording(t *testing.T) {
	for _, f := range []format{".json", ".gob"} {
		path := filepath.Join(t.TempDir(), "message")
		if err := save[nested[struct{ A, B int64 }]](f, path); err != nil {
			t.Fatal(err)
		}
		if err := compare[nested[struct{ C, B, A int64 }]](f, path); err != nil {
			t.Errorf("%s, a field added: %v", f, err)
		}
		for change, err := range map[string]error{
			"renamed":  compare[nested[struct{ A, C int64 }]](f, path),
			"dropped":  compare[nested[struct{ A int64 }]](f, path),
			"narrowed": compare[nested[struct{ A, B int32 }]](f, path),
			"retyped":  compare[nested[struct{ A, B string }]](f, path),
		} {
			if err == nil {
				t.Errorf("%s, a field %s: no error", f, change)
			}
		}
	}
}
