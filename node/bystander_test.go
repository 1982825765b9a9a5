package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

type access struct{ name, operation string }

// waysOfAccess has an operation for each way to read or write. In it, "~" begins a key of the client's
// own, and "@x" is group 2 for the bystanders and group 3 for those in trouble.
var waysOfAccess = []access{
	{"batch", "SET ~a@x x"},
	{"rounds", "SET ~a@1 x; SET ~b@x x; GET ~a@1"},
	{"wide batch", "MULTI; SET ~a@x x; INCR ~b@x; EXEC"},
	{"spanning MSET", "MSET ~a@1 x ~b@x x"},
	{"spanning with a common home", "MULTI; LPUSH ~a@1 x; SET ~b@x x; EXEC"},
	{"spanning with a common participant", "MULTI; SET ~a@1 x; LPUSH ~b@x x; EXEC"},
	{"spanning pipeline", "MSET ~a@1 x ~b@x x; MSET ~c@1 x ~d@x x"},
	{"ordered pipeline", "SET ~a@1 x; SET ~b@x x; SET ~c@1 x; SET ~d@x x; SET ~e@1 x; SET ~f@x x"},
	{"ordered reads", "GET ~a@1; GET ~b@x; GET ~c@1"},
	{"watch", "WATCH ~a@x\nMULTI; SET ~a@x x; INCR ~b@1; EXEC"},
	{"transaction", "SET ~a@1 x\nCOPY ~a@1 ~b@x REPLACE"},
	{"forwarded script", "EVAL $set 1 ~a@x x"},
	{"chain of scripts", "EVAL $set 2 ~a@1 ~b@x x; EVAL $set 2 ~c@1 ~d@x x"},
	{"blocking pop", "LPUSH ~a@x x\nBRPOP ~b@1 ~a@x 1"},
	{"polls", "RPOP ~a@1; RPOP ~b@x"},
	{"read", "GET ~a@x"},
	{"read of several groups", "MGET ~a@1 ~b@x"},
	{"reading EXEC", "MULTI; HGETALL ~a@1; HGETALL ~b@x; EXEC"},
}

// pooledScripts declare a key of group 1, and so share attempts if there are enough clients.
var pooledScripts = access{"small scripts with an undeclared key", "EVAL $reach 1 ~a@1 ~b@x"}

var scriptsOfAccess = map[string]string{
	"set":   "for _, key in ipairs(KEYS) do redis.call('set', key, ARGV[1]) end",
	"reach": "redis.call('set', KEYS[1], 'x') redis.call('set', ARGV[1], 'x')",
}

// All clients use the fourth node, and the faults strike the third.
func TestBystandersGoOn(t *testing.T) {
	t.Parallel()
	for _, fault := range []string{"slow", "stalling", "frozen", "dead", "short-disk", "full-cache", "another-full-cache"} {
		t.Run(fault, func(t *testing.T) {
			t.Parallel()
			inVirtualTime(t, func(t *testing.T) { testBystanders(t, fault) })
		})
	}
}

func testBystanders(t *testing.T, fault string) {
	const fullCache, roomyCache = 1, 2
	withCaches := strings.HasSuffix(fault, "full-cache")
	replicas := 1
	if withCaches {
		replicas = 2 // or eviction would take no virtual time
	}
	clients := 2
	period := time.Second
	if heavyLoads() {
		clients = 8
		period = 8 * time.Second
	}
	ways := append(slices.Clip(waysOfAccess), pooledScripts)
	c := newVirtualCluster(t, 4, 3, replicas)
	start := func(way, group, db int) *workload {
		words := strings.NewReplacer("~", fmt.Sprintf("%d:%d:${client}:", way, group), "@x", fmt.Sprint("@", group))
		clients := clients
		if ways[way] == pooledScripts {
			clients = 12
		}
		return c.start(&workload{
			operation: words.Replace(ways[way].operation),
			scripts:   scriptsOfAccess,
			clients:   clients, nodes: []int{3}, db: db, pause: 15 * time.Millisecond,
		})
	}
	troubledDB, ownDB := 0, 0
	if withCaches {
		troubledDB = fullCache
		c.setCache(fullCache, 32<<10)
		c.setCache(roomyCache, 1<<30)
	}
	if fault == "another-full-cache" {
		ownDB = roomyCache
	}
	var bystanders, troubled []*workload
	for way := range ways {
		bystanders = append(bystanders, start(way, 2, ownDB))
		troubled = append(troubled, start(way, 3, troubledDB))
	}
	before := rates(200*time.Millisecond, bystanders)
	if troubledDB == 0 {
		c.fault(fault, 3)
	} else {
		c.start(&workload{operation: "MSET a$id@1 $bytes1000 b$id@2 $bytes1000 c$id@3 $bytes1000\nSET d$id@2 $bytes1000; SET e$id@3 $bytes1000", clients: 100, nodes: []int{3}, db: fullCache})
	}
	after := rates(period, bystanders)
	for way, w := range bystanders {
		name := ways[way].name
		t.Logf("%s: %.2f of the rate", name, after[way]/before[way])
		if w.failed.Load() > 0 {
			t.Errorf("%s: %v", name, *w.lastError.Load())
		}
		if after[way] <= before[way]/2 {
			t.Errorf("%s: over the limit: the rate fell from %.0f to %.0f", name, before[way], after[way])
		}
	}
	if troubled[0].done.Load() >= bystanders[0].done.Load()*3/4 {
		t.Errorf("the fault has slowed nobody")
	}
}

// rates returns the operations per second of each workload during the next period.
func rates(period time.Duration, workloads []*workload) []float64 {
	first := make([]int64, len(workloads))
	for i, w := range workloads {
		first[i] = w.done.Load()
	}
	<-time.After(period)
	rates := make([]float64, len(workloads))
	for i, w := range workloads {
		rates[i] = float64(w.done.Load()-first[i]) / period.Seconds()
	}
	return rates
}
