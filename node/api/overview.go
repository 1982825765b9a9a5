package api

import (
	"net/http"
	"net/url"
	"sync"
)

const overviewKeys = 10

// overview is all that the web page shows. Page and node are of one release, so
// its form may change; web/types.js mirrors it.
type overview struct {
	Node    Node     `json:"node"`
	Status  Status   `json:"status"`
	Traffic Traffic  `json:"traffic"`
	Shards  shardMap `json:"shards"`
}

// shardMap has one column per field, indexed by shard, to keep 16,384 shards small.
type shardMap struct {
	GID      []uint32 `json:"gid"`
	Keys     []int64  `json:"keys"`
	Bytes    []int64  `json:"bytes"` // -1 = unknown
	Reads    []int64  `json:"reads"`
	Writes   []int64  `json:"writes"`
	Unserved []int    `json:"unserved"` // a list of shards
}

func (s service) overview(r *http.Request, _ url.Values) (any, error) {
	var status Status
	var wg sync.WaitGroup
	wg.Go(func() { status = s.status(r) })
	shards, traffic, err := s.ratedShards(r.Context(), overviewKeys, true)
	wg.Wait()
	return overview{s.cluster.Self(), status, traffic, newShardMap(status.Cluster.Shards, shards)}, err
}

func newShardMap(n int, shards []Shard) shardMap {
	m := shardMap{make([]uint32, n), make([]int64, n), make([]int64, n), make([]int64, n), make([]int64, n), []int{}}
	for _, row := range servingRows(shards) {
		i := row.Shard
		m.GID[i], m.Keys[i], m.Bytes[i], m.Reads[i], m.Writes[i] = row.GID, row.Keys, row.Bytes, row.Reads, row.Writes
		if row.SizeUnknown {
			m.Bytes[i] = -1
		}
		if row.Unserved {
			m.Unserved = append(m.Unserved, i)
		}
	}
	return m
}
