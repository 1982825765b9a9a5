package redis

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/node/redis/clients"
)

const (
	// longPause is the silence after which a client is probably between two tasks. A pool replaces
	// a connection that is closed then, whereas a command that meets the close fails.
	longPause = 35 * time.Millisecond
	// shortPause has to do in the second half of pauseWithin.
	shortPause = 3 * time.Millisecond
	// pauseWithin is how long a busy client has to pause.
	pauseWithin = time.Second
	goneEvery   = 50 * time.Millisecond
)

// departingPort implements departure.Port.
type departingPort struct{ *Server }

func (s departingPort) HasClusterClients() bool {
	return slices.ContainsFunc(s.clients.All(), s.shared.Node.HasReadMap)
}

func (s departingPort) EvictSentinelClients(ctx context.Context) {
	// As a cluster client, node-redis reports a closed connection to its program.
	// As a Sentinel client it has followed the events, so it need not be closed.
	spared := func(c *clients.Client) bool { return c.IsNodeRedis() && s.shared.Node.HasReadMap(c) }
	closeAtPauses(ctx, slices.DeleteFunc(s.clients.All(), spared))
}

func (s departingPort) RedirectClusterClients(ctx context.Context) {
	node := s.shared.Node
	node.Leave()
	for ctx.Err() == nil && s.HasClusterClients() {
		for _, c := range s.clients.All() {
			if node.Redirects(c) {
				c.Unblock(clients.ErrMoved)
			}
		}
		wake.Sleep(ctx, goneEvery)
	}
}

func (s departingPort) CloseSubscribers() {
	closed := 0
	for _, c := range s.clients.All() {
		if c.Subscribed() && !c.AtSentinelPort {
			c.IO.Interrupt()
			closed++
		}
	}
	if closed > 0 {
		s.config.Log.Warn("subscribers were disconnected, because this node was paused or cut off", "connections", closed)
	}
}

func (s departingPort) Quiesce(ctx context.Context) {
	_ = s.stopListening() // Close reports the error.
	closeAtPauses(ctx, s.clients.All())
}

// closeAtPauses closes each connection early in a pause, when its next command is least likely to be on the way.
func closeAtPauses(ctx context.Context, open []*clients.Client) {
	ctx, cancel := context.WithTimeout(ctx, pauseWithin)
	defer cancel()
	start := time.Now()
	for len(open) > 0 {
		overdue := !wake.Sleep(ctx, shortPause/3)
		pause := longPause
		if time.Since(start) > pauseWithin/2 {
			pause = shortPause
		}
		var busy []*clients.Client
		for _, c := range open {
			silence := c.IO.Silence()
			justPaused := silence >= pause && silence < 2*pause
			idle := silence >= pauseWithin || c.Blocked.Load() != nil
			if justPaused || idle || overdue {
				c.IO.Interrupt()
			} else {
				busy = append(busy, c)
			}
		}
		open = busy
	}
}
