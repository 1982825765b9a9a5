package machine

import (
	"slices"
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
)

type noRows struct{ Reader }

func (noRows) Scan(_, _ []byte, _ func(row, value []byte) bool) {}

func TestNewKindCountsFromItsVersion(t *testing.T) {
	output := func(v version.Cluster) ([32]byte, migrate.Cursor) {
		view := &View{version: v, config: shard.Empty(1), shards: []held{{status: migrate.BePulling}}}
		h := NewHasher(view, 0, 0, Part{})
		h.Step(noRows{}, 1)
		return h.Sums()[0].Hash, view.piece(noRows{}, migrate.Place{}, 1).Next
	}
	hash, cursor := output(version.V1)
	defer func(old []rowKind) { rowKinds = old }(rowKinds)
	rowKinds = append(slices.Clone(rowKinds), rowKind{tag: 'z', since: version.V2, phase: 99})
	for v, same := range map[version.Cluster]bool{version.V1: true, version.V2: false} {
		if h, c := output(v); (h == hash) != same || (c == cursor) != same {
			t.Errorf("version %d: hash %x, cursor %v; before the new kind %x, %v", v, h, c, hash, cursor)
		}
	}
}
