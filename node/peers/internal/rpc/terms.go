package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"runtime"
	"sync"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

const (
	maxProbes = 256 // groups asked about in one call
)

// ErrNoReplica says that the node has no such open replica.
var ErrNoReplica = errors.New("that replica is not open there")

// probe asks for the term of one server.
type probe struct {
	gid    shard.GID
	server string
}

// TermBatcher sends the term probes of several groups to one node in one call. A call
// carries only probes made before it was sent, as a linearizable read requires.
type TermBatcher struct {
	// Call sends a request of KindTerms and returns the body of the reply.
	Call func(ctx context.Context, node string, req []byte) (*wire.Reader, error)

	mu sync.Mutex
	by map[string]*pendingProbes // node id
}

type pendingProbes struct {
	ask      []probe
	done     chan struct{}
	term     []uint64 // 0: no such replica there
	err      error
	canceled bool // whoever sent it gave up
}

// Term returns the term of a server. The first caller of a batch sends it, which
// spares a read the start of a goroutine.
func (t *TermBatcher) Term(ctx context.Context, gid shard.GID, server string) (uint64, error) {
	node, q := shard.NodeOf(server), probe{gid, server}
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
		case w.canceled && ctx.Err() == nil:
			continue // it was another caller's time that was up
		case w.err != nil:
			return 0, w.err
		case w.term[at] == 0:
			return 0, ErrNoReplica
		}
		return w.term[at], nil
	}
}

// join adds a probe to the next call to a node, and returns its position.
func (t *TermBatcher) join(node string, q probe) (w *pendingProbes, at int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.by == nil {
		t.by = map[string]*pendingProbes{}
	}
	if w = t.by[node]; w == nil || len(w.ask) >= maxProbes {
		w = &pendingProbes{done: make(chan struct{})}
		t.by[node] = w
	}
	w.ask = append(w.ask, q)
	return w, len(w.ask) - 1
}

// send gives others a chance to join, then asks.
func (t *TermBatcher) send(ctx context.Context, node string, w *pendingProbes) {
	defer close(w.done)
	runtime.Gosched()
	t.mu.Lock()
	if t.by[node] == w {
		delete(t.by, node)
	}
	t.mu.Unlock()
	r, err := t.Call(ctx, node, appendProbes(NewRequest(64*len(w.ask)), w.ask))
	if err != nil {
		w.err, w.canceled = err, ctx.Err() != nil
		return
	}
	for range w.ask {
		w.term = append(w.term, r.Uvarint())
	}
	w.err = Finish(r)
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
	for range Count(r, 2, maxProbes) {
		list = append(list, probe{shard.ReadGID(r), r.String()})
	}
	return list
}

// ServeTerms answers a TermBatcher. term returns 0 with its error.
func ServeTerms(term func(gid shard.GID, server string) (uint64, error)) Handler {
	return func(_ context.Context, _ string, r *wire.Reader, b []byte) ([]byte, error) {
		for _, q := range readProbes(r) {
			t, _ := term(q.gid, q.server)
			b = binary.AppendUvarint(b, t)
		}
		return b, r.Close()
	}
}
