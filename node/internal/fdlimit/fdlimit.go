package fdlimit

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"syscall"
	"time"
)

const (
	nodeReserve = 256  // listeners, gossip, calls to peers
	raftReserve = 64   // for each Raft group: log, tables, snapshots, streams
	maxHTTP     = 1024 // connections
	minConns    = 4    // on each port, so that an operator can still get in
	watchEvery  = 2 * time.Second
)

// Budget is one node's share of the descriptors.
type Budget struct {
	Clients, HTTP int // connections at once

	warn     bool // a server admits fewer clients than wanted
	limit    int  // of the process
	headroom int  // what clients must leave unused in the process
}

// Plan returns the budget of a node that wants to admit so many clients,
// has replicas of so many groups, and is one of so many nodes in this process.
func Plan(clients, groups, nodes int) Budget {
	limit := math.MaxInt32
	var r syscall.Rlimit // Go has raised the soft limit to the hard one
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r) == nil {
		limit = int(min(r.Cur, math.MaxInt32))
	}
	return divide(limit, clients, groups, nodes)
}

func divide(limit, clients, groups, nodes int) Budget {
	share := limit / nodes
	reserve := min(nodeReserve+raftReserve*(groups+1), share/4*3) // one more for the ctrler
	http := min(max((share-reserve)/8, minConns), maxHTTP)
	return Budget{
		Clients: min(max(share-reserve-http, minConns), clients), HTTP: http,
		warn: nodes == 1 && share-reserve-http < clients, limit: limit, headroom: (reserve/3 + http) * nodes,
	}
}

// Port is the client port.
type Port interface {
	Conns() int
	SetMaxConns(n int)
}

// Watch logs the budget and keeps the port's limit within what storage and peers
// leave, until ctx ends.
func (b Budget) Watch(ctx context.Context, port Port, log *slog.Logger) {
	level, text := slog.LevelInfo, "client limit"
	if b.warn {
		level, text = slog.LevelWarn, "client limit lowered to fit the limit on open files: raise ulimit -n or LimitNOFILE to admit more"
	}
	log.Log(ctx, level, text, "maxclients", b.Clients, "http_connections", b.HTTP, "open_files", b.limit)
	tick := time.NewTicker(watchEvery)
	defer tick.Stop()
	for last := b.Clients; ; {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		conns := port.Conns()
		open := b.countOpen()
		now := b.fit(open - max(conns, port.Conns())) // clients come and go during the count
		if now < last && last == b.Clients {
			log.Warn("client limit lowered because storage and peers need more open files: raise ulimit -n or LimitNOFILE",
				"maxclients", now, "open_files", b.limit)
		}
		port.SetMaxConns(now)
		last = now
	}
}

// fit returns the client limit while the rest of the process has so many descriptors.
func (b Budget) fit(others int) int {
	return min(max(b.limit-b.headroom-others, minConns), b.Clients)
}

// countOpen counts the descriptors of the process; 0 if the system does not list them.
func (b Budget) countOpen() int {
	dir, err := os.Open("/dev/fd")
	if errors.Is(err, syscall.EMFILE) {
		return b.limit
	}
	if err != nil {
		return 0
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(0) // a partial list is a lower bound
	return len(names)
}
