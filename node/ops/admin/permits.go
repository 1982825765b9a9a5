package admin

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"shardkv/ctrler"
	"shardkv/ctrler/permit"
	"shardkv/internal/adminapi"
	"shardkv/internal/base/timespan"
	"shardkv/internal/base/wake"
	"shardkv/internal/transport"
	"shardkv/node/api"
	"shardkv/node/peers/peercall"
)

const (
	permitCallTimeout = time.Second
	permitRetry       = 100 * time.Millisecond
	pruneEvery        = time.Second
	// meetTime is how long a node that has just started may take for dead those that it has not met.
	meetTime = 10 * time.Second
)

var (
	readPermitsCall  = peercall.New(transport.KindReadPermits, peercall.Empty, peercall.JSON[timedPermits]())
	storePermitsCall = peercall.New(transport.KindStorePermits, peercall.Wire(appendPermits, permit.Read), peercall.Empty)
	processCall      = peercall.New(transport.KindProcess, peercall.Empty, peercall.JSON[processState]())

	errNoCtrlerLeader = errors.New("the ctrler has no leader that answers")
)

func appendPermits(b []byte, t permit.Table) []byte { return t.AppendBody(b) }

// timedPermits are the permits with the clock of the ctrler's leader.
type timedPermits struct {
	Table permit.Table
	Now   int64
}

type processState struct {
	permit.Process
	Serving bool // it has finished starting, and has not begun to stop
}

// ServePermits answers the calls behind `node ok-to-stop`. Package permit has the protocol.
// wall is this node's clock in milliseconds.
func (a *Service) ServePermits(replica func() *ctrler.Replica, wall func() int64, serving func() bool) {
	a.ctrler = replica
	id := rand.Uint64() | 1
	processCall.Handle(a.net, func(context.Context, string, peercall.None) (processState, error) {
		return processState{permit.Process{ID: id, Uptime: time.Since(a.started).Milliseconds()}, serving()}, nil
	})
	readPermitsCall.Handle(a.net, func(ctx context.Context, _ string, _ peercall.None) (timedPermits, error) {
		c := replica()
		if c == nil {
			return timedPermits{}, errNoCtrlerLeader
		}
		table, err := c.Permits(ctx)
		return timedPermits{table, wall()}, err
	})
	storePermitsCall.Handle(a.net, func(ctx context.Context, _ string, t permit.Table) (peercall.None, error) {
		c := replica()
		if c == nil {
			return peercall.None{}, errNoCtrlerLeader
		}
		return peercall.None{}, c.StorePermits(ctx, t)
	})
}

// askCtrler calls the ctrler's leader once.
func askCtrler[Q, A any](ctx context.Context, a *Service, m peercall.Method[Q, A], request Q) (answer A, err error) {
	leader := a.peers.Table().Leaders[0]
	if leader == "" {
		return answer, errNoCtrlerLeader
	}
	ctx, cancel := context.WithTimeout(ctx, permitCallTimeout)
	defer cancel()
	return m.Ask(ctx, a.net, leader, request)
}

// OKToStop gives a node a permit to stop, or says why not. It may be repeated.
func (a *Service) OKToStop(ctx context.Context, name string) (adminapi.Stop, error) {
	for {
		answer, final, err := a.tryPermit(ctx, name)
		if final || !wake.Sleep(ctx, permitRetry) {
			return answer, err
		}
	}
}

// tryPermit takes the steps of the protocol once. Unless its answer is final, another try may do better.
func (a *Service) tryPermit(ctx context.Context, name string) (answer adminapi.Stop, final bool, err error) {
	held, readErr := askCtrler(ctx, a, readPermitsCall, peercall.None{})
	seen, ctrlerRuns := a.survey(ctx, held.Now)
	isolated := !ctrlerRuns && readErr != nil
	next, refusal := held.Table.Decide(name, seen)
	answer = adminapi.Stop{Node: name}
	switch {
	case ctx.Err() != nil:
		answer.Reason = "the cluster did not answer in time"
		return answer, true, nil
	case name != a.cfg.Name && !ctrlerRuns && time.Since(a.started) < meetTime:
		answer.Reason = a.cfg.Name + " has just started, and has not met the other nodes yet"
		return answer, false, nil
	case name != a.cfg.Name && !a.isMember(name):
		return answer, true, api.Refused("there is no node %q: `shardkv members` lists them", name)
	case refusal != nil:
		answer.Reason = refusal.Reason
		answer.Permanent = refusal.Permanent
	case isolated && name != a.cfg.Name:
		// The nodes that seem down may be a working majority that needs the named one.
		answer.Reason = fmt.Sprintf("%s reaches no majority of the ctrler, and may be cut off: ask %s itself, or just stop it if it is down", a.cfg.Name, name)
	case isolated:
		answer.OK = true
		answer.Warnings = []string{"this is only a check, and gives no permit: " + a.cfg.Name + " reaches no majority of the ctrler"}
	default:
		err = readErr
		if err == nil {
			_, err = askCtrler(ctx, a, storePermitsCall, next)
		}
		if err != nil {
			answer.Reason = "the ctrler has not stored the permit: " + err.Error()
			return answer, false, nil
		}
		answer.OK = true
		answer.Permit = true
	}
	return answer, true, nil
}

// PrunePermits ends the permits of nodes that are back whenever this node leads the ctrler, until ctx ends.
// Otherwise a permit would seem to return when its node next falls behind.
func (a *Service) PrunePermits(ctx context.Context) {
	for wake.Sleep(ctx, wake.Together(pruneEvery)) {
		c := a.ctrler()
		if c == nil || len(c.State().Permits().Permits) == 0 || !c.Status().Ready {
			continue
		}
		held, err := askCtrler(ctx, a, readPermitsCall, peercall.None{})
		if err != nil {
			continue
		}
		seen, _ := a.survey(ctx, held.Now)
		if next := held.Table.Prune(seen); len(next.Permits) < len(held.Table.Permits) {
			_, _ = askCtrler(ctx, a, storePermitsCall, next) // or in the next round
		}
	}
}

// addTo shows the permits in a status.
func (held timedPermits) addTo(s *api.Status) {
	for _, p := range held.Table.Permits {
		seconds := p.Left(held.Now) / 1000
		at := slices.IndexFunc(s.Members, func(m api.Member) bool { return m.Node == p.Node })
		if seconds == 0 || at < 0 {
			continue
		}
		s.Members[at].PermitSeconds = seconds
		s.Warnings = append(s.Warnings, fmt.Sprintf("%s holds a permit to stop, until it has restarted and votes again or for %s",
			p.Node, timespan.Format(time.Duration(seconds)*time.Second)))
	}
}
