package rediscopy

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"
)

const statsTimeout = 2 * time.Second

// calls counts the commands that a node's clients have run.
type calls struct {
	Writes  int64 `json:"writes"` // and those that may write
	Flushes int64 `json:"flushes"`
}

// writeCalls has the counts of shardkv's nodes, by run_id.
type writeCalls map[string]calls

func (w writeCalls) since(before writeCalls) (sum calls) {
	for id, now := range w {
		sum.Writes += now.Writes - before[id].Writes
		sum.Flushes += now.Flushes - before[id].Flushes
	}
	return sum
}

// countWrites leaves out the nodes that do not answer.
func countWrites(ctx context.Context, s *server) writeCalls {
	quick := &server{Endpoint: s.Endpoint}
	quick.Timeout = statsTimeout
	seed := s.openNode(s.Addr, 0, noLimit)
	defer seed.Close()
	// Without a library name, this host's plain clients would count as readers of the slot map.
	replies := seed.pipeline(ctx, []command{{"client", "setinfo", "lib-name", "shardkv"}, {"cluster", "nodes"}})
	table, _ := replies[1].Text()
	counts := writeCalls{}
	var mu sync.Mutex
	count := func(ctx context.Context, node client) {
		if id, c, err := node.countCalls(ctx); err == nil {
			mu.Lock()
			defer mu.Unlock()
			counts[id] = c
		}
	}
	var wg sync.WaitGroup
	for line := range strings.Lines(table) {
		if f := strings.Fields(line); len(f) > 2 && !strings.Contains(f[2], "myself") && !strings.Contains(f[2], "fail") {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, statsTimeout)
				defer cancel()
				node := quick.openNode(nodeAddr(f[1]), 0, noLimit)
				defer node.Close()
				count(ctx, node)
			})
		}
	}
	count(ctx, seed)
	wg.Wait()
	return counts
}

// nodeAddr reads HOST:PORT@BUS, in which an IPv6 address has no brackets.
func nodeAddr(field string) string {
	addr, _, _ := strings.Cut(field, "@")
	colon := strings.LastIndexByte(addr, ':')
	return net.JoinHostPort(addr[:max(colon, 0)], addr[colon+1:])
}

func (c client) countCalls(ctx context.Context) (runID string, sum calls, err error) {
	text, err := c.do(ctx, "info", "server", "commandstats").Text()
	if err != nil {
		return "", sum, err
	}
	p := primary{info: splitFields(text, "\r\n", ":")}
	writes, err := c.writeCommands(ctx, p.commandsSince(primary{}))
	for _, name := range append(writes, "eval", "evalsha", "fcall") { // a script's own commands are not counted
		sum.Writes += p.calls(name)
	}
	sum.Flushes = p.calls("flushall") + p.calls("flushdb")
	return p.info["run_id"], sum, err
}
