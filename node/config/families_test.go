package config

import (
	"testing"
)

func TestDefaultFamilies(t *testing.T) {
	none := Config{KeyFamilies: [][]string{}}
	for _, keys := range [][][]byte{
		{[]byte("rq:queues"), []byte("rq:job:7")},
		{[]byte("dramatiq"), []byte("dramatiq:default.msgs")},
	} {
		if Default().Families().Spans(keys) {
			t.Errorf("%s are apart in a new cluster", keys)
		}
		if !none.Families().Spans(keys) {
			t.Errorf("%s are together although the file sets no families", keys)
		}
	}
}
