package node

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"shardkv/internal/logtime"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
	"shardkv/node/local/clock"
)

const (
	// offsetEnv shifts the wall clock that this process sees, for tests: a Go
	// duration, or @FILE with one, read again every second.
	offsetEnv   = "SHARDKV_CLOCK_OFFSET"
	offsetEvery = time.Second
)

// wallClock is the wall clock as this node sees it.
type wallClock struct {
	file string // "" = the offset is fixed

	mu     sync.Mutex
	offset time.Duration
	read   time.Time
}

func newWallClock(setting string) (*wallClock, error) {
	c := &wallClock{}
	if setting == "" {
		return c, nil
	}
	if file, ok := strings.CutPrefix(setting, "@"); ok {
		c.file = file
	} else if d, err := time.ParseDuration(setting); err == nil {
		c.offset = d
		return c, nil
	} else {
		return nil, fmt.Errorf("%s: %w", offsetEnv, err)
	}
	if err := c.reread(); err != nil {
		return nil, fmt.Errorf("%s: %w", offsetEnv, err)
	}
	return c, nil
}

// reread takes the offset from the file; the old one stays on an error, since
// the file may be half written.
func (c *wallClock) reread() error {
	b, err := os.ReadFile(c.file)
	if err != nil {
		return err
	}
	d, err := time.ParseDuration(strings.TrimSpace(string(b)))
	if err != nil {
		return err
	}
	c.offset = d
	return nil
}

// Now returns the wall clock in ms since the Unix epoch.
func (c *wallClock) Now() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if c.file != "" && now.Sub(c.read) >= offsetEvery {
		c.read = now
		_ = c.reread()
	}
	return now.Add(c.offset).UnixMilli()
}

func (n *Node) openClock(context.Context) error {
	n.clocks = &clock.Service{Steady: n.steady, Self: n.dir.Node(), Net: n.trans, Peers: n.peers, Gossip: n.list, Logs: n.logTimes}
	n.clocks.Serve()
	return nil
}

// logTimes returns what the replicas here know of log time, and whether they have applied their whole logs.
func (n *Node) logTimes() (latest logtime.Latest, applied bool) {
	applied = true
	for _, gid := range n.replicas.Roles().Groups {
		g := n.replicas.Group(gid)
		if g == nil {
			applied = false
			continue
		}
		if status := g.Raft(); status.Applied < status.LastLog {
			applied = false
		}
		if _, view, _ := g.Published(); view.Version() >= version.ClockOffset {
			latest = latest.Merge(logtime.Latest{Time: view.Clock(), Offset: view.Offset()})
		}
	}
	return latest, applied
}

// logTimeProblems names the groups led here whose log time is far ahead.
func (n *Node) logTimeProblems() (lines []string) {
	for _, g := range n.ledGroups() {
		_, view, _ := g.Published()
		lines = append(lines, n.clocks.Problems(g.GID(), n.steady.Offset().ToWall(view.Clock()))...)
	}
	return lines
}

// clockedQuerier adds this node's clock to the answers that its transactions get.
type clockedQuerier struct{ n *Node }

func (q clockedQuerier) Query(ctx context.Context, node string, gid shard.GID, queries []txn.Query) ([]txn.Answer, error) {
	answers, err := q.n.peers.Query(ctx, node, gid, queries)
	q.n.clocks.Settle(ctx)
	wall := q.n.steady.Earliest()
	offset := q.n.steady.Offset()
	for i := range answers {
		answers[i].Wall = wall
		if offset.Replaces(answers[i].Offset) { // The group has yet to log it.
			answers[i].Offset = offset
		}
	}
	return answers, err
}
