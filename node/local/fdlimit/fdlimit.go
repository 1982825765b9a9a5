package fdlimit

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"sync"
	"syscall"
	"time"

	"shardkv/internal/base/wake"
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

	alone    bool // the process has no other node
	wanted   int  // clients
	room     int  // for clients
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
	b := Budget{HTTP: http, alone: nodes == 1, room: max(share-reserve-http, minConns), limit: limit, headroom: (reserve/3 + http) * nodes}
	return b.wanting(clients)
}

func (b Budget) wanting(clients int) Budget {
	b.wanted, b.Clients = clients, min(b.room, clients)
	return b
}

// Port is the client port.
type Port interface {
	Conns() int
	// LimitConns refuses new connections beyond admit, and ends open ones beyond keep.
	LimitConns(admit, keep int)
}

// Limiter keeps a port's limit within a budget, and within what storage and peers leave.
type Limiter struct {
	port Port
	log  *slog.Logger

	mu      sync.Mutex
	budget  Budget
	lowered bool // the port admits fewer clients than the budget
}

// NewLimiter logs the budget of a port that has its limit already.
func NewLimiter(b Budget, port Port, log *slog.Logger) *Limiter {
	b.report(log)
	return &Limiter{port: port, log: log, budget: b}
}

// SetClients changes how many clients the node wants to admit. Open connections stay, as in Redis.
func (l *Limiter) SetClients(wanted int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.budget.wanting(wanted)
	if next != l.budget {
		l.budget = next
		next.report(l.log)
		l.adjust()
	}
}

// Watch follows the number of open files until ctx ends.
func (l *Limiter) Watch(ctx context.Context) {
	for wake.Sleep(ctx, watchEvery) {
		l.mu.Lock()
		l.adjust()
		l.mu.Unlock()
	}
}

func (l *Limiter) adjust() {
	b, conns := l.budget, l.port.Conns()
	open := b.countOpen()
	keep := b.fit(open - max(conns, l.port.Conns())) // clients come and go during the count
	admit := min(keep, b.Clients)
	if admit < b.Clients && !l.lowered {
		l.log.Warn("client limit lowered because storage and peers need more open files: raise ulimit -n or LimitNOFILE",
			"maxclients", admit, "open_files", b.limit)
	}
	l.port.LimitConns(admit, keep)
	l.lowered = admit < b.Clients
}

func (b Budget) report(log *slog.Logger) {
	level, text := slog.LevelInfo, "client limit"
	if b.alone && b.Clients < b.wanted {
		level, text = slog.LevelWarn, "client limit lowered to fit the limit on open files: raise ulimit -n or LimitNOFILE to admit more"
	}
	log.Log(context.Background(), level, text, "maxclients", b.Clients, "http_connections", b.HTTP, "open_files", b.limit)
}

// fit returns how many clients there is room for while the rest of the process has so many descriptors.
func (b Budget) fit(others int) int {
	return min(max(b.limit-b.headroom-others, minConns), b.room)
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
