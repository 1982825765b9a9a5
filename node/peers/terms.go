package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"sync"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

var errNoReplica = errors.New("that replica is not open there")

// Term asks a server of a group (0: the ctrler) for its current term; see
// consensus.Config.Terms.
func (p *Peers) Term(ctx context.Context, gid shard.GID, serverID string) (uint64, error) {
	node := shard.NodeOf(serverID)
	if node == p.cfg.Self {
		return p.termHere(gid, serverID)
	}
	return p.terms.ask(ctx, node, probe{gid, serverID})
}

// termHere returns the term of one of this node's replicas. It waits for nothing:
// see transport.HandleQuick.
func (p *Peers) termHere(gid shard.GID, serverID string) (uint64, error) {
	if gid == 0 {
		if c, ok := p.cfg.Local.Ctrler(); ok && c.ServerID() == serverID {
			return c.Term(), nil
		}
		return 0, errNoReplica
	}
	if g, ok := p.cfg.Local.Group(gid); ok && g.ServerID() == serverID {
		return g.Term(), nil
	}
	return 0, errNoReplica
}

// probe asks for the term of one server.
type probe struct {
	gid    shard.GID
	server string
}

// probes puts what several groups ask one node at a time into one call. A call
// carries only questions that were put before it was sent: that is what makes
// the answer good for a linearizable read.
type probes struct {
	p  *Peers
	mu sync.Mutex
	by map[string]*pendingProbes // node id
}

type pendingProbes struct {
	ask  []probe
	done chan struct{}
	term []uint64 // 0: no such replica there
	err  error
	left bool // whoever sent it gave up
}

func (t *probes) init(p *Peers) { t.p, t.by = p, make(map[string]*pendingProbes) }

// ask puts a question. Who puts the first one of a call sends it, without a
// goroutine of its own: a linearizable read waits for this.
func (t *probes) ask(ctx context.Context, node string, q probe) (uint64, error) {
	for {
		w, at := t.join(node, q)
		if at == 0 {
			t.send(ctx, node, w)
		}
		select {
		case <-w.done:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		switch {
		case w.left && ctx.Err() == nil:
			continue // it was another caller's time that was up
		case w.err != nil:
			return 0, w.err
		case w.term[at] == 0:
			return 0, errNoReplica
		}
		return w.term[at], nil
	}
}

// join puts a question into the next call to a node, and says at which place.
func (t *probes) join(node string, q probe) (w *pendingProbes, at int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if w = t.by[node]; w == nil || len(w.ask) >= maxProbes {
		w = &pendingProbes{done: make(chan struct{})}
		t.by[node] = w
	}
	w.ask = append(w.ask, q)
	return w, len(w.ask) - 1
}

// send gives others a chance to join, then asks.
func (t *probes) send(ctx context.Context, node string, w *pendingProbes) {
	defer close(w.done)
	runtime.Gosched()
	t.mu.Lock()
	if t.by[node] == w {
		delete(t.by, node)
	}
	t.mu.Unlock()
	r, err := unwrap(t.p.cfg.Net.Ask(ctx, node, kindTerms, appendProbes(request(64*len(w.ask)), w.ask)))
	if err != nil {
		w.err, w.left = err, ctx.Err() != nil
		return
	}
	for range w.ask {
		w.term = append(w.term, r.Uvarint())
	}
	w.err = done(r)
}

func appendProbes(b []byte, list []probe) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, q := range list {
		b = wire.AppendString(binary.AppendUvarint(b, uint64(q.gid)), q.server)
	}
	return b
}

func readProbes(r *wire.Reader) []probe {
	var list []probe
	for range bounded(r, 2, maxProbes) {
		list = append(list, probe{shard.ReadGID(r), r.String()})
	}
	return list
}

func (p *Peers) serveTerms(_ context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
	list := readProbes(r)
	if err := r.Close(); err != nil {
		return nil, err
	}
	for _, q := range list {
		term, err := p.termHere(q.gid, q.server)
		if err != nil {
			term = 0
		}
		b = binary.AppendUvarint(b, term)
	}
	return b, nil
}
