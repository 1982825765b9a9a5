package scan

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"shardkv/group"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
	"shardkv/node/router/delivery"
)

// keyspace is a cluster of any number of shards that can only be scanned. Its
// leaders end a page at any position, as those of every release do.
type keyspace struct {
	scanner *Scanner
	owners  []shard.GID
	keys    []string // in the order of SCAN
	byShard map[shard.ID][]string
}

func newKeyspace(t *testing.T, shards int, keys []string) *keyspace {
	k := &keyspace{owners: slices.Repeat([]shard.GID{1}, shards), keys: keys, byShard: map[shard.ID][]string{}}
	d := delivery.Open(k, shards, "n1", time.Minute, nil)
	t.Cleanup(d.Close)
	k.scanner = New(d, k.Walk)
	slices.SortFunc(keys, func(a, b string) int { return cmp.Compare(k.offset(a), k.offset(b)) })
	for _, key := range keys {
		id := k.offset(key).shard()
		k.byShard[id] = append(k.byShard[id], key)
	}
	return k
}

func (k *keyspace) Config() shard.Config {
	return shard.Config{Owners: k.owners}
}
func (*keyspace) Donors() []shard.GID                    { return nil }
func (*keyspace) Stale(shard.GID)                        {}
func (*keyspace) Leader(shard.GID) (node, client string) { return "n1", "" }
func (*keyspace) Replicas(shard.GID) []string            { return []string{"n1"} }
func (*keyspace) NotLeader(shard.GID, string, string)    {}
func (*keyspace) Changed() <-chan struct{}               { return nil }

func repeat(n int, f func(int) string) (list []string) {
	for i := range n {
		list = append(list, f(i))
	}
	return list
}

func (k *keyspace) offset(key string) offset { return k.scanner.keyOffset([]byte(key)) }

func (k *keyspace) Walk(_ context.Context, _ string, _ shard.GID, w group.Walk) (group.Page, error) {
	keys, p := k.byShard[w.Shard], group.Page{Done: true}
	first, _ := slices.BinarySearchFunc(keys, w.Position, func(key string, at uint64) int { return cmp.Compare(k.offset(key).position(), at) })
	if keys = keys[first:]; len(keys) > w.Limit {
		p.Done, p.Next, keys = false, k.offset(keys[w.Limit]).position(), keys[:w.Limit]
	}
	for _, key := range keys {
		p.Keys = append(p.Keys, []byte(key))
	}
	return p, nil
}

func (k *keyspace) step(t *testing.T, cursor uint64, count int) (uint64, []string) {
	t.Helper()
	next, keys, err := k.scanner.Scan(t.Context(), nil, group.Walk{}, cursor, count)
	if err != nil {
		t.Fatal(err)
	}
	f := float64(next)
	if uint64(f) != next || strconv.FormatFloat(f, 'f', -1, 64) != fmt.Sprint(next) || next >= 1<<53 {
		t.Fatalf("cursor %d does not survive a float64", next)
	}
	return next, repeat(len(keys), func(i int) string { return string(keys[i]) })
}

// scan wants the steps to end and to return every key once.
func (k *keyspace) scan(t *testing.T, step func(n int, cursor uint64) (uint64, []string)) {
	t.Helper()
	var got, keys []string
	for n, cursor := 0, uint64(0); n == 0 || cursor != 0; n++ {
		if n > len(k.keys)+shard.MaxShards {
			t.Fatal("the scan does not end")
		}
		cursor, keys = step(n, cursor)
		got = append(got, keys...)
	}
	if !slices.Equal(got, k.keys) {
		t.Fatalf("%d keys, want %d", len(got), len(k.keys))
	}
}

func TestCursorSurvivesFloat64(t *testing.T) {
	for _, shards := range []int{1, 33, 256, 625, shard.MaxShards} {
		k := newKeyspace(t, shards, repeat(1000, strconv.Itoa))
		for _, count := range testsize.Pick([]int{1}, []int{1, 10, 5000}) {
			k.scan(t, func(_ int, cursor uint64) (uint64, []string) { return k.step(t, cursor, count) })
		}
	}
}

// No cursor lies between keys that are closer than cursorStep: they come together.
func TestScanOfCloseKeys(t *testing.T) {
	all := newKeyspace(t, 1, repeat(30_000, strconv.Itoa))
	var pairs []string
	for i, key := range all.keys[1:] {
		if all.offset(key).floor() == all.offset(all.keys[i]).floor() {
			pairs = append(pairs, all.keys[i], key)
		}
	}
	if len(pairs) < 8 {
		t.Fatalf("only %d close keys", len(pairs))
	}
	k := newKeyspace(t, 1, slices.Compact(pairs))
	for count := range 4 {
		k.scan(t, func(_ int, cursor uint64) (uint64, []string) { return k.step(t, cursor, count) })
	}
}
