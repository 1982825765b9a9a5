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

// keyStates is what leaders tell of a command's keys. It may be stale.
type keyStates struct {
	contested int  // keys for which clients still wait
	drained   bool // no key has a reply for a new client
}

// yield lets earlier clients pop. A leader that does not answer has none.
func (ws *Waiters) yield(ctx context.Context, conds []condition.Condition) keyStates {
	all := keyStates{drained: true}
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
			all = keyStates{all.contested + keys.contested, all.drained && keys.drained}
		})
	}
	calls.Wait()
	return all
}

func (ws *Waiters) askYield(ctx context.Context, gid shard.GID, conds []condition.Condition) (keys keyStates) {
	node, _ := ws.routes.Leader(gid)
	if node == "" {
		return keyStates{}
	}
	select {
	case ws.yields <- struct{}{}:
		defer func() { <-ws.yields }()
	case <-ctx.Done():
		return keyStates{}
	}
	req := wire.AppendUvarints(nil, uint64(gid))
	asked := len(conds)
	for i, c := range conds {
		if req = c.Append(req); len(req) > updateBytes { // the other keys count as uncontested
			asked = i + 1
			break
		}
	}
	answer, err := yieldCall.Ask(ctx, ws.net, node, req)
	if err != nil {
		return keyStates{}
	}
	r := wire.NewReader(answer)
	for range asked {
		if r.Bool() {
			keys.contested++
		}
	}
	keys.drained = asked == len(conds) && r.Len() > 0 && r.Bool()
	return keys
}

func (r *Registry) serveYield(ctx context.Context, _ string, req []byte) (answer []byte, err error) {
	in, deadline := wire.NewReader(req), time.Now().Add(yieldTimeout)
	gid := shard.GID(in.Uvarint())
	drained := true
	for in.Err() == nil && in.Len() > 0 {
		c := condition.Read(in)
		contested, empty := r.awaitServed(ctx, gid, c, deadline)
		if !contested && drained {
			available, ok := r.available(gid, c)
			empty = ok && available == 0
		}
		answer = wire.AppendBool(answer, contested)
		drained = drained && empty
	}
	if drained {
		answer = wire.AppendBool(answer, true)
	}
	return answer, in.Close()
}

// available evaluates a condition, unless its key is not served here.
func (r *Registry) available(gid shard.GID, c condition.Condition) (elements int, ok bool) {
	elements, ask, err := r.evaluate(gid, c)
	return elements, ask == 0 && err == nil
}

// awaitServed waits while a queue has clients and something for them. It says whether
// clients remain, and if so, whether the key has nothing beside their elements.
func (r *Registry) awaitServed(ctx context.Context, gid shard.GID, c condition.Condition, deadline time.Time) (contested, empty bool) {
	for {
		served := r.nextServed(gid, c)
		if served == nil {
			return false, false
		}
		if available, ok := r.available(gid, c); !ok || available <= 0 {
			return true, ok && available == 0
		}
		select {
		case <-served:
		case <-ctx.Done():
			return true, true
		case <-time.After(time.Until(deadline)):
			return true, true
		}
	}
}

// nextServed returns a channel that closes when a queue is next found served; nil if nobody waits.
func (r *Registry) nextServed(gid shard.GID, c condition.Condition) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if q := r.queues[keyHash{gid, kv.Hash48([]byte(c.Key.Name))}][c]; q != nil {
		return q.served.Next()
	}
	return nil
}
