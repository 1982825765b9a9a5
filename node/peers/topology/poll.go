package topology

import (
	"context"
	"slices"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/membership"
	"shardkv/node/peers/host"
	"shardkv/node/peers/rpc"
)

// Poller fills a Directory with the nodes' reports, and answers the other nodes' Pollers.
type Poller struct {
	*Directory
	Endpoint rpc.Endpoint
	Own      *Reporter
	Tasks    *host.Tasks
	Configs  ConfigFetcher
	Registry RegistryFetcher

	known    map[shard.GID]Replica // this node's replicas at the last look; only pollLoop uses it
	relaying bool                  // the relay is being asked; Directory.mu guards it
}

// ConfigFetcher keeps the newest config. Directory.mu is not held when it is called.
type ConfigFetcher interface {
	// Heard says that a node has that config.
	Heard(node string, num uint64)
	// AdoptLocal takes a newer config from this node's ctrler replica and returns its number, or 0.
	AdoptLocal() uint64
}

// RegistryFetcher keeps the ctrler's registry. Directory.mu is not held when it is called.
type RegistryFetcher interface {
	// Heard says that the ctrler's leader has applied that index.
	Heard(index uint64)
	// Refresh renews an old registry in the background.
	Refresh()
	// Untold says, once, that the other nodes have yet to hear of that index.
	Untold(index uint64) bool
}

// Start answers the other nodes, and polls them until the Tasks are closed.
func (p *Poller) Start() {
	p.known = map[shard.GID]Replica{}
	p.Endpoint.Handle(transport.KindReport, p.serveReport)
	p.Endpoint.Handle(transport.KindRelay, p.serveRelay)
	p.Endpoint.Handle(transport.KindHint, p.serveHint)
	p.Tasks.Go(p.pollLoop)
}

// pollLoop looks at this node's own replicas, so that a new leader or config is
// known at once, here and by its Hint everywhere, and asks the other nodes for
// reports, until Close. Whoever changes something wakes it. It looks once more soon
// after, as not all may have been there to see, and now and then without a cause:
// what an idle node costs is mostly how often it is woken.
func (p *Poller) pollLoop() {
	full := time.Time{} // when everybody was last asked
	woken, event := false, false
	for {
		p.lookAtSelf()
		changed := p.Changed() // before the look at who has no leader
		leaderless, wait := p.leaderless(), wake.Together(localEvery)
		switch {
		case event:
			wait = localAgain
		case len(leaderless) > 0:
			wait = hurryEvery
		}
		if since := time.Since(full); woken && since >= p.roundsApart() || since >= pollEvery {
			full, woken = time.Now(), false
			p.takeSelf() // also lets silent nodes show
			p.pollAll()
		} else {
			p.pollUrgent(leaderless)
			if woken {
				p.takeNewcomers()
			}
		}
		p.Registry.Refresh()
		next := time.After(wait)
		if event { // however many there are
			if !wake.Sleep(p.Tasks.Ctx, wakeApart) {
				return
			}
		}
		event = true
		select {
		case <-p.Tasks.Ctx.Done():
			return
		case <-p.wake:
			woken = true
		case <-changed:
		case <-next:
			event = false
		}
	}
}

func (p *Poller) pollOne(node string) {
	ctx, cancel := context.WithTimeout(p.Tasks.Ctx, pollTimeout)
	defer cancel()
	asked, start := p.Own.Host.Wall(), time.Now()
	r, err := p.askReport(ctx, node)
	slow := err != nil || time.Since(start) >= slowPoll
	offset := r.Wall - (asked+p.Own.Host.Wall())/2
	if err == nil && r.Node == node {
		p.Configs.Heard(node, r.Config)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.nodes[node]
	if s == nil {
		return
	}
	s.polling, s.failing, s.slow = false, err != nil, slow
	if err == nil && r.Node == node {
		s.offset = offset
		p.takePolled(s, r)
	}
	if err != nil && !s.at.IsZero() { // A node that is still starting for the first time has not failed.
		s.failures.note(time.Now())
	}
	if err != nil && !s.member.Alive {
		p.leaders.Forget(node)
		p.rebuildIfNews()
	}
}

// takePolled takes a first-hand report. A table costs as much as the cluster is
// large, so there new counters alone wait for the next round's. Those of the
// ctrler's leader do not: they say whether the registry is current. p.mu is held.
func (p *Poller) takePolled(s *nodeState, r Report) {
	t, before := p.Table(), s.fingerprint
	p.take(s, r)
	if len(p.nodes) <= maxMesh || s.fingerprint != before || !t.Nodes[r.Node].Answers || r.Node == t.Leaders[0] {
		p.rebuild()
	} else {
		p.rebuildIfNews()
	}
}

// takeSelf puts this node's own report into the table. Its word on who leads is
// taken each time, as that of others is: NotLeader may have cleared it, and of a
// group that only this node holds nobody else tells.
func (p *Poller) takeSelf() {
	r := p.Own.renewed()
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.nodes[p.self]; s != nil {
		p.take(s, r)
	} else { // Gossip has not started.
		for _, replica := range r.Replicas {
			p.lead(p.self, replica)
		}
	}
	p.rebuild()
}

// takeNewcomers publishes a table if gossip has a node that the present one lacks. Commands
// and messages go to the nodes of the table, and the next round may be a second away.
func (p *Poller) takeNewcomers() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.ContainsFunc(p.members(), func(m membership.Member) bool { return p.nodes[m.Node] == nil && !p.removed[m.Node] }) {
		p.rebuild()
	}
}

// NodeReport asks a node for its report, which also renews the table.
func (p *Poller) NodeReport(ctx context.Context, node string) (Report, error) {
	if node == p.self {
		return p.Own.Report(), nil
	}
	r, err := p.askReport(ctx, node)
	if err != nil {
		p.suspect(func(s *nodeState) bool { return s.member.Node == node })
		return r, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if s := p.nodes[node]; s != nil && r.Node == node {
		s.failing = false
		p.takePolled(s, r)
	}
	return r, nil
}

func (p *Poller) askReport(ctx context.Context, node string) (Report, error) {
	r, err := rpc.Unwrap(p.Endpoint.Net.Ask(ctx, node, transport.KindReport, rpc.NewRequest(0)))
	return rpc.Decode(r, err, ReadReport)
}

func (p *Poller) serveReport(_ context.Context, from string, r *wire.Reader, b []byte) ([]byte, error) {
	if err := r.Close(); err != nil {
		return nil, err
	}
	report := p.Own.Report()
	p.mu.Lock()
	report.askerRemoved = p.removed[from]
	p.mu.Unlock()
	return report.Append(b), nil
}
