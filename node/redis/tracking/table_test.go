package tracking

import (
	"context"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"testing/synctest"

	"shardkv/internal/changes"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/calltest"
	"shardkv/node/messaging/changefeed"
)

// quietGroup covers every key and reports no change; the tests call the table themselves.
type quietGroup struct{}

func (quietGroup) Config() shard.Config {
	return shard.Config{Groups: map[shard.GID]shard.Group{1: {}}}
}
func (quietGroup) Donors() []shard.GID               { return nil }
func (quietGroup) Leader(shard.GID) (string, string) { return "n", "" }
func (quietGroup) Changed() <-chan struct{}          { return nil }

func withTable(t *testing.T, limit int, test func(*testing.T, *Table)) {
	synctest.Test(t, func(t *testing.T) {
		feed := changefeed.New(changefeed.Config{
			Shards: 1, Net: new(calltest.Network).Port("n"), Routes: quietGroup{},
			Serve: func(context.Context, changes.Request) (changes.Answer, error) {
				return changes.Answer{Shards: []changes.Holding{{Serves: true}}}, nil
			},
		})
		go feed.Run(t.Context())
		test(t, NewTable(feed, limit))
	})
}

type account struct{ bytes int64 }

func (*account) Wake()                {}
func (a *account) Keep(n int64) error { a.Charge(n); return nil }
func (a *account) Charge(n int64)     { a.bytes += n }
func (*account) CanRead([]byte) bool  { return true }

func start(t *testing.T, table *Table, o Options) *Client {
	c := table.NewClient(new(account))
	if err := c.Start(o); err != nil {
		t.Fatal(err)
	}
	table.Wait(t.Context())
	return c
}

func expect(t *testing.T, c *Client, want Invalidation) {
	t.Helper()
	if got := c.Drain().Own; !reflect.DeepEqual(got, want) {
		t.Errorf("got %.100v, want %v", got, want)
	}
}

// If this fails, a client caches a key that the table has forgotten, or the table passes its limit.
func TestCachedKeysStayTracked(t *testing.T) {
	const limit = 50 * itemBytes
	withTable(t, limit, func(t *testing.T, table *Table) {
		r, caches := rand.New(rand.NewPCG(1, 1)), map[*Client]map[string]bool{}
		var clients []*Client
		for range 5 {
			c := start(t, table, Options{})
			clients, caches[c] = append(clients, c), map[string]bool{}
		}
		for range 5000 {
			key, changed := fmt.Append(nil, r.IntN(30)), r.IntN(10) == 0
			if c := clients[r.IntN(len(clients))]; changed {
				table.Changes([]changes.Record{{Key: key}})
			} else {
				c.Track([][]byte{key}, table.Now())
				caches[c][string(key)] = true
			}
			for c, cache := range caches {
				for _, name := range c.Drain().Own.Keys {
					delete(cache, name)
				}
				if changed && cache[string(key)] || len(cache) != len(c.keys) || table.bytes > limit {
					t.Fatalf("after key %s: cached %v, tracked %v in %d bytes", key, cache, c.keys, table.bytes)
				}
			}
		}
		for _, c := range clients {
			c.Close()
		}
		if table.Counts() != (Counts{}) || table.bytes != 0 {
			t.Errorf("%+v and %d bytes are left", table.Counts(), table.bytes)
		}
	})
}

// If this fails, a script's result stays cached although a key changed between its read and its use.
func TestChangeBeforeTheRegistrationCounts(t *testing.T) {
	withTable(t, 1<<20, func(t *testing.T, table *Table) {
		c, key := start(t, table, Options{}), []byte("k")
		for _, change := range []func(){table.Gap, func() { table.Changes([]changes.Record{{Key: key}}) }} {
			since := table.Now()
			change()
			c.Track([][]byte{key}, since)
			expect(t, c, Invalidation{Keys: []string{"k"}})
		}
		c.Track([][]byte{key}, table.Now())
		expect(t, c, Invalidation{})
	})
}

func TestNoLoopSkipsOnlyOwnWrites(t *testing.T) {
	withTable(t, 1<<20, func(t *testing.T, table *Table) {
		for _, broadcast := range []bool{false, true} {
			c, key := start(t, table, Options{NoLoop: true, Broadcast: broadcast}), []byte("k")
			c.Track([][]byte{key}, table.Now())
			table.Written(key, c.Origin())
			table.Changes([]changes.Record{{Key: key, Origin: c.Origin()}})
			expect(t, c, Invalidation{})
			table.Changes([]changes.Record{{Key: key}})
			expect(t, c, Invalidation{Keys: []string{"k"}})
		}
	})
}

func TestFullMailboxInvalidatesAll(t *testing.T) {
	withTable(t, 1<<20, func(t *testing.T, table *Table) {
		c, key := start(t, table, Options{Broadcast: true}), make([]byte, MaxUnread/100)
		for range 101 {
			table.Changes([]changes.Record{{Key: key}})
		}
		expect(t, c, Invalidation{All: true})
		if c.Close(); c.conn.(*account).bytes != 0 {
			t.Errorf("%+v is still charged", c.conn)
		}
	})
}
