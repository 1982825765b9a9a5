package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/config"
	"shardkv/node/peers"
	"shardkv/node/router"
)

// walkRig is a further router of a node, whose walks are counted.
type walkRig struct {
	*peers.Peers
	t      *testing.T
	router *router.Router
	client *txnClient
	walks  atomic.Int64
	names  atomic.Int64 // that the groups have sent
}

func newWalkRig(t *testing.T, n *Node) *walkRig {
	w := &walkRig{Peers: n.peers, t: t}
	r, err := router.Open(router.Config{Self: n.dir.Node(), Shards: n.cfg.Cluster.Shards, Timeout: time.Minute, Table: w, Sender: w, Querier: w})
	w.check(err)
	t.Cleanup(func() { r.Close() })
	w.router, w.client = r, &txnClient{Conn: r.Conn(), t: t}
	return w
}

func (w *walkRig) Walk(ctx context.Context, node string, gid shard.GID, walk group.Walk) (group.Page, error) {
	w.walks.Add(1)
	page, err := w.Peers.Walk(ctx, node, gid, walk)
	for _, run := range page.Runs {
		w.names.Add(int64(len(run.Keys)))
	}
	return page, err
}

func (w *walkRig) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// fill stores n strings and returns their keys.
func (w *walkRig) fill(db uint8, prefix string, n int) (keys []string) {
	cmds := make([]kv.Command, n)
	for i := range cmds {
		keys = append(keys, fmt.Sprint(prefix, i))
		cmds[i] = parseLine("SET " + keys[i] + " v")
		cmds[i].DB = db
	}
	w.client.Do(w.t.Context(), cmds, router.Options{})
	return keys
}

func (w *walkRig) scan(db uint8, keyType string, count int) (all [][]byte) {
	for cursor := uint64(0); ; {
		next, keys, err := w.router.Scan(w.t.Context(), nil, group.Walk{DB: db, Type: keyType}, cursor, count)
		w.check(err)
		all, cursor = append(all, keys...), next
		if cursor == 0 {
			return all
		}
	}
}

// wantKeys checks a whole SCAN, KEYS and DBSIZE, and returns how many calls they took together.
func (w *walkRig) wantKeys(db uint8, count int, want []string) int64 {
	w.t.Helper()
	w.walks.Store(0)
	var listed [][]byte
	w.check(w.client.EachMatch(w.t.Context(), nil, db, "", func(keys [][]byte) bool {
		listed = append(listed, keys...)
		return true
	}))
	slices.Sort(want)
	for name, got := range map[string][][]byte{"KEYS": listed, "SCAN": w.scan(db, "", count)} {
		slices.SortFunc(got, slices.Compare)
		if !slices.EqualFunc(got, want, func(a []byte, b string) bool { return string(a) == b }) {
			w.t.Fatalf("%s gives %d keys, which are not the %d of database %d", name, len(got), len(want), db)
		}
	}
	n, err := w.client.CountKeys(w.t.Context(), nil, db)
	if err != nil || n != int64(len(want)) {
		w.t.Fatalf("DBSIZE is %d, want %d: %v", n, len(want), err)
	}
	return w.walks.Load()
}

// If this fails, walks of a small database take a call for each shard. A leader that is stalled
// answers for fewer shards, so the counts need virtual time.
func TestWalksTakeACallForEachGroup(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		other := gateway(t, twoGroups(t), func(*config.Config) {}, slog.New(slog.DiscardHandler))
		await(t, "gateway", func() bool { return len(other.peers.Config().Groups) == 2 && other.allServing(t.Context()) })
		w := newWalkRig(t, other)
		settle()
		for _, db := range []uint8{0, 3, 0} { // a flush changes where the keys of database 0 are stored
			if calls := w.wantKeys(db, 10, nil); calls > 6 {
				t.Errorf("%d calls without keys in database %d, want at most 6", calls, db)
			}
			keys := w.fill(db, "few", 14)
			if calls := w.wantKeys(db, 10, keys); calls > 10 {
				t.Errorf("%d calls for 14 keys in database %d, want at most 10", calls, db)
			}
			w.wantKeys(db, 1, keys)
			w.check(w.client.Flush(t.Context(), db, false))
		}

		keys := slices.Concat(w.fill(0, "many", 2000), w.fill(0, "{counted}", 700), w.fill(0, strings.Repeat("long", 2000), 100))
		w.client.want("1", "SADD rare member")
		for _, count := range []int{70, 10_000} {
			w.wantKeys(0, count, slices.Concat(keys, []string{"rare"}))
		}
		w.walks.Store(0)
		if found := w.scan(0, "set", 10); len(found) != 1 || w.walks.Load() > 60 {
			t.Errorf("%d calls found %d keys of a rare type, want at most 60 for one", w.walks.Load(), len(found))
		}

		for i := range 20 { // a participant applies a transaction after its reply
			pair := []string{keyOfGroup(other, 1, fmt.Sprint("a", i)), keyOfGroup(other, 2, fmt.Sprint("b", i))}
			w.check(w.client.Flush(t.Context(), 0, false))
			w.client.want("OK", "MSET %s 1 %s 2", pair[0], pair[1])
			w.wantKeys(0, 10, pair)
		}
	})
}

func TestGroupsMatchPatterns(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		other := gateway(t, twoGroups(t), func(*config.Config) {}, slog.New(slog.DiscardHandler))
		await(t, "gateway", func() bool { return len(other.peers.Config().Groups) == 2 && other.allServing(t.Context()) })
		w := newWalkRig(t, other)
		settle()
		keys := slices.Concat(w.fill(0, "common", 2000), w.fill(0, "rare", 5))
		found := 0
		w.check(w.client.EachMatch(t.Context(), nil, 0, "r?re*", func(keys [][]byte) bool {
			found += len(keys)
			return true
		}))
		if found != 5 || w.names.Load() != 5 {
			t.Errorf("KEYS found %d of 5 keys, and the groups sent %d", found, w.names.Load())
		}
		for _, want := range []struct{ limit, fewestSteps, mostSteps int }{{0, 10, 25}, {10_000, 1, 1}} {
			found, steps := 0, 0
			w.names.Store(0)
			for cursor := uint64(0); steps == 0 || cursor != 0; steps++ {
				next, keys, err := w.router.Scan(t.Context(), nil, group.Walk{Pattern: "rare*", Limit: want.limit}, cursor, 100)
				w.check(err)
				found += len(keys)
				cursor = next
			}
			if found != 5 || w.names.Load() > 20 || steps < want.fewestSteps || steps > want.mostSteps {
				t.Errorf("%+v: SCAN found %d of 5 keys in %d steps, and the groups sent %d", want, found, steps, w.names.Load())
			}
		}
		w.wantKeys(0, 100, keys) // A shard without matches must not be remembered as empty.
	})
}

// If this fails, each DBSIZE walks a whole database of up to hundreds of keys per shard.
func TestDBSizeHasSmallShardsCounted(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		n := twoGroups(t)
		settle()
		w := newWalkRig(t, n)
		keys := w.fill(0, "{tag}", 20)
		id := shard.Of([]byte(keys[0]), n.cfg.Cluster.Shards)
		w.wantKeys(0, 10, keys)
		page, err := w.Walk(t.Context(), n.dir.Node(), n.peers.Config().Owners[id], group.Walk{Shard: id, Shards: 1, Limit: 1, CountOnly: true})
		if err != nil || len(page.Runs) != 1 || page.Runs[0].Num != len(keys) {
			t.Errorf("a count that may walk one key: %+v, %v", page, err)
		}
	})
}

func TestWalksShowEachKeyOnceWhileShardsMove(t *testing.T) {
	t.Parallel()
	n := twoGroups(t)
	w := newWalkRig(t, n)
	keys := w.fill(0, "key", 300)
	other := gateway(t, n, func(c *config.Config) { c.Roles.Groups = []shard.GID{3} }, slog.New(slog.DiscardHandler))
	await(t, "the end of the moves", func() bool {
		done := len(other.peers.Config().Groups) == 3 && other.allServing(t.Context())
		w.wantKeys(0, 25, keys)
		return done
	})
}
