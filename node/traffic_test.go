package node

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/api"
	"shardkv/node/router"
)

// BenchmarkHotKeyDetection reports how long the cluster takes to name a key
// that begins to get 5 % of the traffic.
func BenchmarkHotKeyDetection(b *testing.B) {
	nodes := servingNodes(b)
	routers := openRouters(b, nodes, true)
	readFor(b, 2*time.Second, routers, skewedReads(b, "", 0))
	var slowest time.Duration
	for b.Loop() {
		key := rand.Text()
		reads := skewedReads(b, key, 5)
		start, stop := time.Now(), startReading(b, routers, reads)
		await(b, "hot key", func() bool {
			keys := nodes[0].traffic.Traffic(b.Context(), false).Keys
			return len(keys) > 0 && keys[0].Key == key
		})
		slowest = max(slowest, time.Since(start))
		stop()
		for slices.ContainsFunc(nodes[0].traffic.Traffic(b.Context(), false).Keys, func(k api.HotKey) bool { return k.Key == key }) {
			readFor(b, time.Second, routers, skewedReads(b, "", 0))
		}
	}
	b.ReportMetric(slowest.Seconds(), "slowest-s")
}

// BenchmarkHotKeyOverhead reports the rate of GET with the tracker over that
// without, as the median of alternating turns. Clients call the routers directly,
// so their sockets do not dilute the cost. From 50 % the key's reads are spread.
func BenchmarkHotKeyOverhead(b *testing.B) {
	const turn = 100 * time.Millisecond
	nodes := servingNodes(b)
	with, without := openRouters(b, nodes, true), openRouters(b, nodes, false)
	for _, percent := range []int{5, 50, 100} {
		b.Run(fmt.Sprint(percent, "percent"), func(b *testing.B) {
			reads := skewedReads(b, "hot", percent)
			rate := func(routers []*router.Router) float64 { return readFor(b, turn, routers, reads) }
			readFor(b, 2*time.Second, with, reads)
			var ratios []float64
			for b.Loop() {
				first, plain, last := rate(with), rate(without)+rate(without), rate(with)
				ratios = append(ratios, (first+last)/plain)
			}
			slices.Sort(ratios)
			b.ReportMetric(ratios[len(ratios)/2], "with/without")
		})
	}
}

func servingNodes(b testing.TB) []*Node {
	_, nodes := threeNodes(b)
	await(b, "service", func() bool { return nodes[0].allServing(b.Context()) })
	return nodes
}

func openRouters(b *testing.B, nodes []*Node, tracked bool) (routers []*router.Router) {
	for _, n := range nodes {
		c := router.Config{Self: n.dir.Node(), Shards: n.cfg.Cluster.Shards, Table: n.peers, Sender: n.peers}
		if tracked {
			c.Traffic = n.tracker
		}
		r, err := router.Open(c)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { r.Close() })
		routers = append(routers, r)
	}
	return routers
}

// skewedReads returns GETs of distinct keys, and of one hot key among them.
func skewedReads(b *testing.B, hot string, percent int) (reads []kv.Command) {
	for i := range 100_000 {
		key := fmt.Sprint("key:", i)
		if i*percent%100 < percent {
			key = hot
		}
		cmd, err := kv.Parse([][]byte{[]byte("GET"), []byte(key)})
		if err != nil {
			b.Fatal(err)
		}
		reads = append(reads, cmd)
	}
	return reads
}

// startReading runs 64 clients until stop, which returns their rate.
func startReading(b *testing.B, routers []*router.Router, reads []kv.Command) (stop func() float64) {
	running, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	var sent atomic.Int64
	start := time.Now()
	for client := range 64 {
		wg.Go(func() {
			conn := routers[client%len(routers)].Conn()
			defer conn.Close()
			for running.Err() == nil {
				i := int(sent.Add(1)) % len(reads)
				if reply := conn.Do(b.Context(), reads[i:i+1], router.Options{})[0]; reply.Kind == kv.Error {
					b.Errorf("%s", reply.Data)
					return
				}
			}
		})
	}
	return func() float64 {
		cancel()
		wg.Wait()
		return float64(sent.Load()) / time.Since(start).Seconds()
	}
}

func readFor(b *testing.B, d time.Duration, routers []*router.Router, reads []kv.Command) float64 {
	stop := startReading(b, routers, reads)
	<-time.After(d)
	return stop()
}
