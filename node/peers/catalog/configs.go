// Package catalog keeps a node's copies of what the ctrler has recorded: the configs and the
// registry. It fetches them from whoever has newer ones. Neither goes back, unless the
// ctrler is recovered or returns from disk snapshots.
package catalog

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"shardkv/ctrler"
	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
)

const (
	fetchTimeout   = 2 * time.Second // of one try to get a config or the registry
	maxConfigs     = 64              // of one answer
	maxConfigBytes = 4 << 20         // of one answer; one config always fits
)

// Configs keeps the newest config in the routing table, and finds older ones.
type Configs struct {
	calls    *calls.Caller
	shards   int
	name     func(node string) string
	log      *slog.Logger
	file     string // "": the newest config is not kept
	cache    Cache
	newer    wake.Signal // a config was adopted
	fetching atomic.Bool // a newer config is being fetched

	rewinds
}

// NewConfigs returns Configs that know none. name names a node for messages.
func NewConfigs(c *calls.Caller, shards int, name func(node string) string, log *slog.Logger) *Configs {
	return &Configs{calls: c, shards: shards, name: name, log: log}
}

// Serve answers the other nodes.
func (h *Configs) Serve() {
	h.calls.Handle(transport.KindConfigs, h.serve)
	h.calls.Handle(transport.KindNewest, rpc.Whole(h.newestHere))
}

// Adopter is called before a config is fetched. The function that it returns publishes the
// config if it is newer than the known one, unless the ctrler was recovered meanwhile.
func (h *Configs) Adopter() func(shard.Config) bool {
	store := h.unlessRewound()
	return func(c shard.Config) (adopted bool) {
		store(func() {
			if adopted = len(c.Owners) == h.shards && h.cache.Adopt(c); adopted {
				h.calls.Directory.SetConfig(c)
				h.newer.Wake()
			}
		})
		return adopted
	}
}

// AdoptLocal implements topology.ConfigFetcher.
func (h *Configs) AdoptLocal() uint64 {
	adopt := h.Adopter()
	if c, ok := h.calls.Host.Ctrler(); ok && c.NewestKnown() > h.cache.Newest().Num {
		if config, err := c.Query(c.NewestKnown()); err == nil && adopt(config) {
			return config.Num
		}
	}
	return 0
}

// Heard fetches a node's newest config in the background, if num is newer than the known one.
func (h *Configs) Heard(node string, num uint64) {
	if num <= h.cache.Newest().Num || h.fetching.Swap(true) {
		return // it will be noticed again
	}
	h.calls.Tasks.Go(func() {
		defer h.fetching.Store(false)
		ctx, cancel := context.WithTimeout(h.calls.Tasks.Ctx, fetchTimeout)
		defer cancel()
		if h.settledByCtrler(ctx, node, num) {
			return
		}
		adopt := h.Adopter()
		if configs, err := h.configsOf(ctx, node, 0, 1); err != nil {
			h.log.Debug("newer config not fetched", "from", h.name(node), "reason", err)
		} else if len(configs) > 0 {
			adopt(configs[0])
		}
	})
}

// Cached returns the configs in memory, in no order.
func (h *Configs) Cached() []shard.Config { return h.cache.All() }

// Rewind forgets the configs above keep: a recovered ctrler uses their numbers again.
func (h *Configs) Rewind(keep uint64) error {
	h.rewind(func() {
		h.cache.Rewind(keep)
		h.calls.Directory.SetConfig(h.cache.Newest())
	})
	if h.file == "" {
		return nil
	}
	return h.cache.Save(h.file)
}

// Persist loads the config of the last run, and saves newer ones until Close.
func (h *Configs) Persist(file string) {
	h.file = file
	if err := h.cache.Load(file, h.shards); err != nil {
		h.log.Warn("cannot read the last known config", "file", file, "reason", err)
	}
	h.calls.Directory.SetConfig(h.cache.Newest())
	newer := h.Newer()
	h.calls.Tasks.Go(func() {
		for {
			select {
			case <-h.calls.Tasks.Ctx.Done():
				return
			case <-newer:
			}
			newer = h.Newer()
			if err := h.cache.Save(file); err != nil {
				h.log.Warn("cannot keep the newest config", "reason", err)
			}
		}
	})
}

// Newer returns a channel that is closed when a newer config becomes known.
func (h *Configs) Newer() <-chan struct{} { return h.newer.Next() }

// From returns consecutive configs from num on, at most most; none if num is
// newer than the newest one known here.
func (h *Configs) From(ctx context.Context, num uint64, most int) ([]shard.Config, error) {
	newest := h.cache.Newest().Num
	var list []shard.Config
	for n := num; n <= newest && len(list) < most; n++ {
		c, ok := h.cache.Get(n)
		if !ok {
			break
		}
		list = append(list, c)
	}
	if len(list) > 0 || num > newest {
		return list, nil
	}
	return h.history(ctx, num, min(most, maxConfigs))
}

// Of returns config num; ctrler.ErrNoConfig if no ctrler replica that
// answers has it.
func (h *Configs) Of(ctx context.Context, num uint64) (shard.Config, error) {
	if num == 0 {
		return shard.Empty(h.shards), nil
	}
	c, ok := h.cache.Get(num)
	if ok {
		return c, nil
	}
	list, err := h.history(ctx, num, 1)
	if err != nil {
		return shard.Config{}, err
	}
	return list[0], nil
}

// history asks those who may have an old config.
func (h *Configs) history(ctx context.Context, num uint64, most int) ([]shard.Config, error) {
	var errs []error
	for _, node := range h.keepers(num) {
		asking, cancel := context.WithTimeout(ctx, fetchTimeout) // others have it too
		store := h.unlessRewound()
		list, err := h.configsOf(asking, node, num, most)
		cancel()
		if err == nil && len(list) > 0 && store(func() { h.cache.Add(list) }) {
			return list, nil
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", h.name(node), err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	if len(errs) == 0 {
		return nil, ctrler.ErrNoConfig
	}
	return nil, fmt.Errorf("config %d: %w", num, errors.Join(errs...))
}

// keepers lists who may have an old config: the ctrler's replicas, then nodes
// that hold a newer one and may remember it.
func (h *Configs) keepers(num uint64) []string {
	const others = 8
	nodes := ctrlers(h.calls)
	most := len(nodes) + others
	for id, n := range h.calls.Table().Nodes {
		if n.Answers && n.Report.Config >= num && id != h.calls.Self && len(nodes) < most && !slices.Contains(nodes, id) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// configsOf asks one node for consecutive configs from num on; from 0: for the
// newest one that it has.
func (h *Configs) configsOf(ctx context.Context, node string, num uint64, most int) ([]shard.Config, error) {
	if node == h.calls.Self {
		return h.localConfigs(num, most)
	}
	req := binary.AppendUvarint(binary.AppendUvarint(rpc.NewRequest(16), num), uint64(most))
	r, err := rpc.Unwrap(h.calls.Net.Call(ctx, node, transport.KindConfigs, req))
	if err != nil {
		return nil, err
	}
	var list []shard.Config
	for range rpc.Count(r, 3, maxConfigs) {
		c := shard.ReadConfig(r)
		if r.Err() == nil && num > 0 && c.Num != num+uint64(len(list)) {
			r.Fail("config %d among those from %d on", c.Num, num)
		}
		list = append(list, c)
	}
	return list, rpc.Finish(r)
}

func (h *Configs) serve(_ context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	num, most := r.Uvarint(), r.Int(maxConfigs)
	if err := r.Close(); err != nil {
		return nil, err
	}
	list, err := h.localConfigs(num, most)
	if err != nil {
		return nil, err
	}
	var body []byte
	n := 0
	for _, c := range list {
		next := c.Append(body)
		if n > 0 && len(next) > maxConfigBytes {
			break
		}
		body, n = next, n+1
	}
	return append(binary.AppendUvarint(b, uint64(n)), body...), nil
}

// localConfigs answers from this node's ctrler replica or from what it remembers.
func (h *Configs) localConfigs(num uint64, most int) ([]shard.Config, error) {
	if num == 0 {
		if c := h.calls.Table().Config; c.Num > 0 {
			return []shard.Config{c}, nil
		}
		return nil, nil
	}
	var list []shard.Config
	for ; len(list) < most; num++ {
		c, ok := h.cache.Get(num)
		if replica, holds := h.calls.Host.Ctrler(); !ok && holds {
			found, err := replica.Query(num)
			if err != nil && !errors.Is(err, ctrler.ErrNoConfig) {
				return nil, err
			}
			c, ok = found, err == nil
		}
		if !ok {
			break
		}
		list = append(list, c)
	}
	if len(list) == 0 {
		return nil, ctrler.ErrNoConfig
	}
	return list, nil
}

// Newest returns the newest config, linearizably, from the ctrler's leader.
func (h *Configs) Newest(ctx context.Context) (shard.Config, error) {
	adopt := h.Adopter()
	r, err := h.calls.AtLeader(ctx, 0, transport.KindNewest, rpc.NewRequest(0), h.newestHere)
	c, err := rpc.Decode(r, err, shard.ReadConfig)
	if err != nil {
		return shard.Config{}, err
	}
	adopt(c)
	return c, nil
}

func (h *Configs) newestHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	replica, err := h.calls.CtrlerTarget(r)
	if err != nil {
		return nil, err
	}
	c, err := replica.Newest(ctx)
	return c.Append(nil), err
}
