package blocking

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
)

// A push and the pop of a woken client are two writes. A new client keeps out of that gap
// by yielding: it asks the registry, which answers once the clients that wait have taken what
// they can. It does not queue meanwhile, because a queue that every client passed through would
// never empty, and would serve a backlog one client at a time.

const (
	yieldTimeout = callTimeout / 2 // for woken clients that do not come
	yieldRounds  = 4               // after which a client pops anyway

	// maxYields in flight leave room in the transport for the pops that they wait for.
	maxYields = transport.MaxInFlight / 4
)

// yield lets earlier clients pop, and returns the keys for which some still wait. A leader
// that does not answer has none.
func (ws *Waiters) yield(ctx context.Context, conds []condition.Condition) (contested [][]byte) {
	byGroup := map[shard.GID][]condition.Condition{}
	for _, c := range conds {
		gid := ws.owner(c)
		byGroup[gid] = append(byGroup[gid], c)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var calls sync.WaitGroup
	var mu sync.Mutex
	for gid, conds := range byGroup {
		calls.Go(func() {
			keys := ws.askYield(ctx, gid, conds)
			mu.Lock()
			defer mu.Unlock()
			contested = append(contested, keys...)
		})
	}
	calls.Wait()
	return contested
}

func (ws *Waiters) askYield(ctx context.Context, gid shard.GID, conds []condition.Condition) (contested [][]byte) {
	node, _ := ws.routes.Leader(gid)
	if node == "" {
		return nil
	}
	select {
	case ws.yields <- struct{}{}:
		defer func() { <-ws.yields }()
	case <-ctx.Done():
		return nil
	}
	req := wire.AppendUvarints(nil, uint64(gid))
	for i, c := range conds {
		if req = c.Append(req); len(req) > updateBytes { // the other keys count as uncontested
			conds = conds[:i+1]
			break
		}
	}
	answer, err := yieldCall.Ask(ctx, ws.net, node, req)
	if err != nil {
		return nil
	}
	r := wire.NewReader(answer)
	for _, c := range conds {
		if r.Bool() {
			contested = append(contested, []byte(c.Key.Name))
		}
	}
	return contested
}

func (r *Registry) serveYield(ctx context.Context, _ string, req []byte) (answer []byte, err error) {
	in, deadline := wire.NewReader(req), time.Now().Add(yieldTimeout)
	gid := shard.GID(in.Uvarint())
	for in.Err() == nil && in.Len() > 0 {
		answer = wire.AppendBool(answer, r.awaitServed(ctx, gid, condition.Read(in), deadline))
	}
	return answer, in.Close()
}

// awaitServed waits while a queue has clients and something for them. It says whether
// clients remain.
func (r *Registry) awaitServed(ctx context.Context, gid shard.GID, c condition.Condition, deadline time.Time) bool {
	for {
		turnEnded := r.nextTurn(gid, c)
		if turnEnded == nil {
			return false
		}
		if available, ask, err := r.evaluate(gid, c); available == 0 || ask != 0 || err != nil {
			return true
		}
		select {
		case <-turnEnded:
		case <-ctx.Done():
			return true
		case <-time.After(time.Until(deadline)):
			return true
		}
	}
}

// nextTurn returns a channel that closes when a turn ends or a client leaves; nil if nobody waits.
func (r *Registry) nextTurn(gid shard.GID, c condition.Condition) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q := r.queues[keyHash{gid, kv.Hash48([]byte(c.Key.Name))}][c]; q != nil {
		return q.turnEnded.Next()
	}
	return nil
}
