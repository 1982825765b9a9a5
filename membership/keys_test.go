package membership

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/hashicorp/memberlist"
)

func TestSetKeys(t *testing.T) {
	a, b, c := bytes.Repeat([]byte("a"), 16), bytes.Repeat([]byte("b"), 24), bytes.Repeat([]byte("c"), 32)
	l := &List{config: Config{Key: a}}
	if err := l.configureKeys(new(memberlist.Config)); err != nil {
		t.Fatal(err)
	}
	for _, keys := range [][][]byte{{a, b, c}, {b, a, c}, {b, c}, {a}} {
		if err := l.SetKeys(keys[0], keys[1:]); err != nil || !reflect.DeepEqual(l.keyring.GetKeys(), keys) {
			t.Errorf("keyring %s, %v; want %s", l.keyring.GetKeys(), err, keys)
		}
	}
	for _, keys := range [][][]byte{{nil}, {nil, a}, {b, nil}, {b, []byte("short")}} {
		if err := l.SetKeys(keys[0], keys[1:]); err == nil || !reflect.DeepEqual(l.keyring.GetKeys(), [][]byte{a}) {
			t.Errorf("%q: keyring %s, %v; want an error and no change", keys, l.keyring.GetKeys(), err)
		}
	}
}
