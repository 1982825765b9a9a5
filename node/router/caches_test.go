package router

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/router/delivery"
)

const (
	cacheDB      = 1
	evictionWait = 100 * time.Millisecond
)

// openWithCache returns a router whose leaders delay each message that is for cacheDB.
// A step has its database in the place of its sequence number, since an Apply names none.
func openWithCache(t *testing.T) *Router {
	f := newFake()
	f.fate = func(_ int, a attempt) (x fate) {
		for _, b := range a.batches {
			toCache := slices.ContainsFunc(b.Commands, func(c kv.Command) bool { return c.DB == cacheDB })
			if b.Step != nil {
				toCache = b.Step.ID.Seq == cacheDB && b.Step.Kind != txn.Decide
				x.reply = append(x.reply, machine.BatchReply{Replies: []kv.Reply{kv.IntReply(int64(txn.OK))}})
			}
			if toCache {
				x.delay = evictionWait
			}
		}
		return x
	}
	return open(t, f, func(c *Config) {
		c.Lanes = 2 * delivery.RemoteFlights
		c.Caches = func() kv.DBSet { return kv.DBSetOf(cacheDB) }
	})
}

func TestOtherWritesPassThoseToACache(t *testing.T) {
	name := key(1, "k")
	set := func(db uint8, size int) []kv.Command {
		return []kv.Command{{Op: kv.OpSet, DB: db, Args: [][]byte{[]byte(name), make([]byte, size)}}}
	}
	step := func(kind txn.StepKind, db uint8) txn.Step {
		op := txn.Op{Key: kv.Key{DB: db, Name: name}, Write: &kv.Write{DB: db, Key: []byte(name)}}
		return txn.Step{Kind: kind, ID: txn.ID{Seq: uint64(db)}, Shard: 1, Ops: []txn.Op{op}}
	}
	for way, write := range map[string]func(t *testing.T, r *Router, db uint8) (ok bool){
		"small": func(t *testing.T, r *Router, db uint8) bool {
			return text(r.Conn().Do(t.Context(), set(db, 1), Options{})[0]) == "OK"
		},
		"large": func(t *testing.T, r *Router, db uint8) bool {
			return text(r.Conn().Do(t.Context(), set(db, 500_000), Options{})[0]) == "OK"
		},
		"commit": func(t *testing.T, r *Router, db uint8) bool {
			return r.cluster(t.Context()).Send([]txn.Step{step(txn.Commit, db)})[0] == nil
		},
		"apply": func(t *testing.T, r *Router, db uint8) bool {
			return txn.Recover(r.cluster(t.Context()), &txn.Record{Step: step(txn.Prepare, db)}) == nil
		},
	} {
		t.Run(way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := openWithCache(t)
				defer end(t, r)
				var writers sync.WaitGroup
				defer writers.Wait()
				for range 3 * r.cfg.Lanes {
					writers.Go(func() {
						if !write(t, r, cacheDB) {
							t.Error("a write to the cache failed")
						}
					})
					synctest.Wait()
				}
				start := time.Now()
				if ok := write(t, r, 0); !ok || time.Since(start) > 0 {
					t.Errorf("a write to another database: ok is %v after %v", ok, time.Since(start))
				}
			})
		})
	}
}

// The fake keeps all databases in one, so the counter shows the order.
func TestPipelineKeepsItsOrderAcrossACache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := openWithCache(t)
		defer end(t, r)
		cmds := commands(t, "INCR k", "INCR k", "INCR k", "GET k", "INCR k")
		cmds[1].DB = cacheDB
		conn := r.Conn()
		replies := conn.Do(t.Context(), cmds, Options{})
		expect(t, []string{text(kv.ArrayOf(replies...))}, "[1 2 3 3 4]")
		expect(t, do(t, conn, "INCR k"), "5")
	})
}
