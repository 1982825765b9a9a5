package api

import (
	"context"
	"net/http"
	"net/url"
	"sync"

	"shardkv/internal/diag"
	"shardkv/node/access/rights"
)

// How many hot keys an answer lists.
const (
	DefaultHotKeys = 20
	MaxHotKeys     = 100
)

// Monitor measures the traffic of the whole cluster.
type Monitor interface {
	// Traffic returns within a second what the nodes have said by then. The API
	// takes out the keys that the user may not read.
	Traffic(ctx context.Context, history bool) Traffic
	// Hour returns the traffic of the last hour.
	Hour(ctx context.Context) []TrafficPoint
}

// Rates are accesses to keys per second. A command counts once for each of its keys.
type Rates struct {
	Reads  int64 `json:"reads_per_s"`
	Writes int64 `json:"writes_per_s"`
}

// Sum returns reads and writes together.
func (r Rates) Sum() int64 { return r.Reads + r.Writes }

// Traffic is where the commands of the last three to four seconds went.
type Traffic struct {
	Rates
	Keys       []HotKey         `json:"keys"`   // hottest first
	Groups     map[uint32]Rates `json:"groups"` // by the owners in the newest config
	Nodes      map[string]Rates `json:"nodes"`  // by the name of the node that the clients are connected to
	Shards     []Rates          `json:"-"`      // by shard; served with each Shard
	Advice     *Advice          `json:"advice,omitempty"`
	History    []TrafficPoint   `json:"history,omitempty"` // one a second, oldest first
	Unanswered []string         `json:"unanswered"`        // live nodes whose clients are not counted
}

// HotKey is a key with its rates, which are estimated from samples.
type HotKey struct {
	Key       string `json:"key"`
	KeyBase64 string `json:"key_base64,omitempty"` // where the key is not valid UTF-8
	DB        int    `json:"db"`
	Shard     int    `json:"shard"`
	GID       uint32 `json:"gid"`
	Rates
	Spread bool `json:"spread,omitempty"` // followers may answer its reads
}

// Advice names a group that has far more load than the others.
type Advice struct {
	GID   uint32          `json:"gid"`
	Text  string          `json:"text"`
	Moves []SuggestedMove `json:"moves"` // empty if none would help
}

// SuggestedMove is one step towards an even load.
type SuggestedMove struct {
	Shard int    `json:"shard"`
	From  uint32 `json:"from"`
	To    uint32 `json:"to"`
}

// TrafficPoint is one second of the cluster's traffic. Latencies are 0 if no command ended in it.
type TrafficPoint struct {
	Time  int64 `json:"time"`  // of its end, in Unix seconds by the answering node's clock
	Nodes int   `json:"nodes"` // how many it covers
	Rates
	P50 float64 `json:"p50_seconds"`
	P99 float64 `json:"p99_seconds"`
}

// measure returns the traffic with the hottest count keys that the user may list.
func (s service) measure(ctx context.Context, count int, history bool) Traffic {
	t := Traffic{Groups: map[uint32]Rates{}, Nodes: map[string]Rates{}}
	if s.monitor != nil {
		t = s.monitor.Traffic(ctx, history)
	}
	keys := []HotKey{}
	for _, k := range t.Keys {
		if len(keys) < count && rights.SeesName(userOf(ctx), k.DB, k.Key) {
			k.KeyBase64 = diag.Base64(k.Key)
			keys = append(keys, k)
		}
	}
	t.Keys, t.Unanswered = keys, list(t.Unanswered)
	return t
}

// traffic returns a handler that answers with a part of the traffic.
func (s service) traffic(pick func(Traffic) any) func(*http.Request, url.Values) (any, error) {
	return func(r *http.Request, q url.Values) (any, error) {
		count, err := intParam(q, "count", DefaultHotKeys, 1, MaxHotKeys)
		if err != nil {
			return nil, err
		}
		return pick(s.measure(r.Context(), count, false)), nil
	}
}

// ratedShards returns the shards with their rates, and what measure returns.
func (s service) ratedShards(ctx context.Context, count int, history bool) (shards []Shard, t Traffic, err error) {
	var wg sync.WaitGroup
	wg.Go(func() { t = s.measure(ctx, count, history) })
	shards, err = s.cluster.Shards(ctx)
	wg.Wait()
	for _, row := range servingRows(shards) {
		if row.Shard < len(t.Shards) {
			row.Rates = t.Shards[row.Shard]
		}
	}
	return shards, t, err
}

// servingRows returns one row per shard: for a moving one, that of the group that has its data.
func servingRows(shards []Shard) (rows []*Shard) {
	ranks := map[string]int{"pulling": -1, "bepulling": 1, "serving": 2, "gcing": 2}
	rank := func(s *Shard) int {
		if len(s.Replicas) == 0 {
			return 0
		}
		return ranks[s.Replicas[0].State]
	}
	for i := range shards {
		switch row, last := &shards[i], len(rows)-1; {
		case last < 0 || rows[last].Shard != row.Shard:
			rows = append(rows, row)
		case rank(row) > rank(rows[last]):
			rows[last] = row
		}
	}
	return rows
}
