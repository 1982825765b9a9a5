package config

import (
	"testing"

	"shardkv/internal/version"
)

func TestDefaultFamiliesFollowTheVersion(t *testing.T) {
	none := Config{KeyFamilies: [][]string{}}
	for _, keys := range [][][]byte{
		{[]byte("rq:queues"), []byte("rq:job:7")},
		{[]byte("dramatiq"), []byte("dramatiq:default.msgs")},
	} {
		if Default().FamiliesAt(version.V6).Spans(keys) {
			t.Errorf("%s are apart in a new cluster", keys)
		}
		if !Default().FamiliesAt(version.V5).Spans(keys) {
			t.Errorf("%s are together in a cluster that forms beside release 0.5.0", keys)
		}
		if !none.FamiliesAt(version.V6).Spans(keys) {
			t.Errorf("%s are together although the file sets no families", keys)
		}
	}
}
