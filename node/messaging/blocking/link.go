package blocking

import (
	"context"
	"math/rand/v2"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
)

// link keeps the registry of a group's leader in step with this node's tickets. It has
// one update in flight, and ends when it is idle. Waiters.mu guards its fields.
type link struct {
	ws      *Waiters
	gid     shard.GID
	work    chan struct{} // capacity 1
	node    string        // the receiver of the last update
	seq     uint64
	tickets map[uint64]*ticket
	dirty   map[uint64]bool // tickets to register or remove
}

func newLink(ws *Waiters, gid shard.GID) *link {
	return &link{
		ws: ws, gid: gid, work: make(chan struct{}, 1), tickets: map[uint64]*ticket{}, dirty: map[uint64]bool{},
		seq: rand.Uint64(), // a late update of an earlier link must not fit
	}
}

func (l *link) mark(id uint64) {
	l.dirty[id] = true
	wake.Poke(l.work)
}

func (l *link) run() {
	for synced := false; ; {
		select {
		case <-l.ws.ctx.Done():
			return
		case <-l.work:
		case <-time.After(wake.Together(renewEvery)):
			if l.retire() {
				return
			}
		}
		if synced = l.send(synced); !synced && wake.Sleep(l.ws.ctx, retryPause) {
			synced = l.send(false)
		}
	}
}

// retire removes an idle link and reports whether it did.
func (l *link) retire() bool {
	l.ws.mu.Lock()
	defer l.ws.mu.Unlock()
	if len(l.tickets)+len(l.dirty) > 0 {
		return false
	}
	delete(l.ws.links, l.gid)
	return true
}

// send sends one update and reports whether the leader took it.
func (l *link) send(synced bool) bool {
	node, _ := l.ws.routes.Leader(l.gid)
	req := l.nextUpdate(node, synced)
	if req == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(l.ws.ctx, callTimeout)
	defer cancel()
	_, err := updateCall.Ask(ctx, l.ws.net, node, req)
	return err == nil
}

// nextUpdate encodes the pending changes for a node; nil if there is no leader.
func (l *link) nextUpdate(node string, synced bool) []byte {
	l.ws.mu.Lock()
	defer l.ws.mu.Unlock()
	if node == "" {
		clear(l.dirty) // a reset follows
		return nil
	}
	u := update{gid: l.gid, seq: l.seq + 1, reset: !synced || node != l.node}
	if l.node, l.seq = node, u.seq; u.reset {
		clear(l.dirty)
		for id := range l.tickets {
			l.dirty[id] = true
		}
	}
	b, now := u.appendHeader(nil), time.Now()
	for id := range l.dirty {
		if len(b) > updateBytes {
			wake.Poke(l.work)
			break
		}
		c := change{id: id, removed: true}
		if t := l.tickets[id]; t != nil && !t.withdrawn {
			c = change{id: id, age: now.Sub(t.waiter.since), cond: t.cond, takes: t.waiter.takes}
		}
		b = c.append(b)
		delete(l.dirty, id)
	}
	return b
}
