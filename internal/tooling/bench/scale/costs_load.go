package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/bench/load"
)

const (
	clients      = 4 // for each group
	keysPerGroup = 1000
	valueBytes   = 100
)

// pacedLoad sends each group the same number of operations per second.
type pacedLoad struct {
	done, failed atomic.Int64
	cancel       context.CancelFunc
	wg           sync.WaitGroup
}

func startLoad(ctx context.Context, addr string, cfg config, rate int) (*pacedLoad, error) {
	store, err := load.OpenCluster(load.Spec{Addrs: []string{addr}, Timeout: 10 * time.Second})
	if err != nil {
		return nil, err
	}
	l := &pacedLoad{}
	ctx, l.cancel = context.WithCancel(ctx)
	groups, start := len(cfg.Groups), time.Now()
	period := clients * time.Second / time.Duration(rate)
	for i := range clients * groups {
		session, err := store.Session(i)
		if err != nil {
			l.stop()
			return nil, err
		}
		// Evenly spaced clients give a group the same arrivals at every size.
		first := start.Add(period * time.Duration(i) / time.Duration(clients*groups))
		l.wg.Go(func() { l.client(ctx, session, keysOf(i%groups+1, cfg.Shards), first, period) })
	}
	return l, nil
}

func (l *pacedLoad) stop() {
	l.cancel()
	l.wg.Wait()
}

// client sets and gets each key in turn. It catches up after a slow reply.
func (l *pacedLoad) client(ctx context.Context, s load.Session, keys [][]byte, first time.Time, period time.Duration) {
	defer s.Close()
	value := make([]byte, valueBytes)
	for i := 0; ctx.Err() == nil && wake.Sleep(ctx, time.Until(first.Add(time.Duration(i)*period))); i++ {
		batch := []load.Request{{Op: load.OpGet, Key: keys[i/2%len(keys)]}}
		if i%2 == 0 {
			rand.Read(value)
			batch[0].Op, batch[0].Value = load.OpSet, value
		}
		if s.Do(ctx, batch); batch[0].Err != nil || batch[0].Miss {
			l.failed.Add(1)
		} else {
			l.done.Add(1)
		}
	}
}

// keysOf returns keys of a group that owns at least one shard.
func keysOf(gid int, owners []int) (keys [][]byte) {
	for i := 0; len(keys) < keysPerGroup; i++ {
		if key := fmt.Appendf(nil, "key:%08d", i); owners[shard.Of(key, len(owners))] == gid {
			keys = append(keys, key)
		}
	}
	return keys
}
