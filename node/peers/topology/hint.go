package topology

import (
	"context"
	"encoding/binary"

	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/rpc"
)

// Hint is what a node tells the others without being asked.
type Hint struct {
	Config   uint64    // number of a config that the sender has; 0: nothing new
	Registry uint64    // log index of the ctrler's leader; 0: nothing new
	Leading  []Leading // groups that the sender has begun to lead
}

// Append appends the encoding of h.
func (h Hint) Append(b []byte) []byte {
	b = binary.AppendUvarint(b, h.Config)
	b = binary.AppendUvarint(b, h.Registry)
	b = binary.AppendUvarint(b, uint64(len(h.Leading)))
	for _, l := range h.Leading {
		b = binary.AppendUvarint(b, uint64(l.GID))
		b = binary.AppendUvarint(b, l.Epoch)
		b = binary.AppendUvarint(b, l.Term)
	}
	return b
}

// ReadHint reads what Append wrote.
func ReadHint(r *wire.Reader) Hint {
	h := Hint{Config: r.Uvarint(), Registry: r.Uvarint()}
	for range rpc.Count(r, 3, maxReplicas) {
		h.Leading = append(h.Leading, Leading{shard.ReadGID(r), r.Uvarint(), r.Uvarint()})
	}
	return h
}

// spread tells every node that may hear it. A node that does not finds out when
// it polls next.
func (p *Poller) spread(h Hint) {
	req := h.Append(rpc.NewRequest(64))
	for id, n := range p.Table().Nodes {
		if id == p.self || !n.Reachable() {
			continue
		}
		p.Tasks.Go(func() {
			ctx, cancel := context.WithTimeout(p.Tasks.Ctx, hintTimeout)
			defer cancel()
			_, _ = p.Endpoint.Net.Ask(ctx, id, transport.KindHint, req)
		})
	}
}

// Leading says that the sender leads a group and serves.
type Leading struct {
	GID   shard.GID
	Epoch uint64
	Term  uint64
}

func (p *Poller) serveHint(_ context.Context, from string, r *wire.Reader, b []byte) ([]byte, error) {
	h := ReadHint(r)
	if err := r.Close(); err != nil {
		return nil, err
	}
	p.Configs.Heard(from, h.Config)
	p.Registry.Heard(h.Registry)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range h.Leading {
		p.lead(from, Replica{GID: l.GID, Epoch: l.Epoch, Term: l.Term, Running: true, Leading: true, Ready: true})
	}
	if s := p.nodes[from]; s != nil && len(h.Leading) > 0 {
		p.startPoll(s) // The relay would bring its report up to two seconds later.
	}
	p.rebuildIfNews()
	return b, nil
}

// lookAtSelf takes in what has changed in this node's replicas, and tells the others.
func (p *Poller) lookAtSelf() {
	var hint Hint
	news := false
	for _, r := range p.Own.replicas(false) {
		if r.GID == 0 && r.Ready && p.Registry.Untold(r.Applied) {
			hint.Registry = r.Applied
		}
		old := p.known[r.GID]
		if old.alike(r) {
			continue
		}
		if r.Ready && !(old.Ready && old.Term == r.Term && old.Epoch == r.Epoch) {
			hint.Leading = append(hint.Leading, Leading{r.GID, r.Epoch, r.Term})
		}
		p.known[r.GID] = r
		news = true
	}
	if news {
		p.takeSelf()
	}
	hint.Config = p.Configs.AdoptLocal()
	if hint.Config > 0 || hint.Registry > 0 || len(hint.Leading) > 0 {
		p.spread(hint)
	}
}
