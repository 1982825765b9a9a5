package introspect

import (
	"context"
	"math"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/diag"
	"shardkv/node/redis/clients"
)

// rateInterval is how long connections are watched to measure their rates.
const rateInterval = time.Second

func summarize(c *clients.Client) diag.Client {
	traffic := c.IO.Traffic()
	return diag.Client{
		ID: c.ID, Addr: c.IO.RemoteAddr().String(), Name: c.Label().Name, User: c.User().Name, LastCommand: lastCommand(c),
		Commands: c.Commands.Load(), Bytes: traffic.Received + traffic.Sent, Memory: c.IO.Account.Held(), Age: int64(time.Since(c.Born).Seconds()),
	}
}

// serveBusy compares the counters of the connections at two moments, so rates cost nothing while nobody asks.
func (n *Node) serveBusy(ctx context.Context, _ string, q diag.ClientQuery) ([]diag.Client, error) {
	start := time.Now()
	before := map[*clients.Client]diag.Client{}
	for _, c := range n.matching(nil) {
		before[c] = summarize(c)
	}
	if !wake.Sleep(ctx, rateInterval) {
		return nil, ctx.Err()
	}
	seconds := time.Since(start).Seconds()
	var list []diag.Client
	for _, c := range n.matching(nil) {
		now := summarize(c)
		now.CommandRate = int64(math.Round(float64(now.Commands-before[c].Commands) / seconds))
		now.ByteRate = int64(math.Round(float64(now.Bytes-before[c].Bytes) / seconds))
		if q.Includes(now.User) {
			list = append(list, now)
		}
	}
	slices.SortFunc(list, func(a, b diag.Client) int { return diag.MostCommandsFirst(a.Rates, b.Rates) })
	return list[:min(len(list), max(q.Count, 0))], nil
}
