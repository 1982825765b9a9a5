package topology

import (
	"slices"
	"sync"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/peers/host"
	"shardkv/node/peers/hostinfo"
	"shardkv/node/peers/rpc"
)

// Reporter makes this node's own report. It keeps it for a moment, since every other node asks for it.
type Reporter struct {
	Name      string
	Host      host.Local
	Counts    func() Counts                       // optional
	Describe  func() (hostinfo.Host, []shard.GID) // optional
	Directory *Directory

	mu     sync.Mutex
	at     time.Time
	report Report
}

// renewed returns a report that is made after the call.
func (o *Reporter) renewed() Report {
	o.mu.Lock()
	o.at = time.Time{}
	o.mu.Unlock()
	return o.Report()
}

// Report returns this node's own report.
func (o *Reporter) Report() Report {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.at.IsZero() || time.Since(o.at) >= ownAge {
		o.report, o.at = o.makeReport(), time.Now()
	}
	r := o.report
	r.Wall = o.Host.Wall()
	if o.Counts != nil {
		r.Counts = o.Counts()
	}
	return r
}

func (o *Reporter) makeReport() Report {
	r := Report{Node: o.Directory.self, Name: o.Name, Wall: o.Host.Wall(), Config: o.Directory.Table().Config.Num}
	if o.Describe != nil {
		r.Host, r.Withdrawn = o.Describe()
	}
	r.Replicas = o.replicas(true)
	r.Problems = o.Host.Problems()
	r.Problems = slices.Clone(r.Problems[:min(len(r.Problems), maxProblems)])
	for i, line := range r.Problems {
		r.Problems[i] = rpc.Clip(line)
	}
	return r
}

// replicas describes this node's replicas; counts costs a look at each shard.
func (o *Reporter) replicas(counts bool) []Replica {
	var list []Replica
	for _, offer := range o.Host.Offers() {
		if len(list) == maxReplicas {
			break
		}
		r := Replica{GID: offer.GID, Epoch: offer.Epoch, Server: offer.Server, Fault: rpc.Clip(offer.Fault)}
		if offer.GID == 0 {
			if c, ok := o.Host.Ctrler(); ok {
				r.raft(c.Status())
				r.Config = c.NewestKnown()
			}
		} else if g, ok := o.Host.Group(offer.GID); ok {
			r.group(g, counts)
		}
		list = append(list, r)
	}
	return list
}

func (p *Replica) raft(s consensus.Status) {
	p.Running, p.Fault = true, ""
	p.Leader, p.Term, p.Leading, p.Ready = s.LeaderID, s.Term, s.Leading, s.Ready
	p.Commit, p.Applied, p.Servers = s.Commit, s.Applied, s.Servers
	if s.Failed != nil {
		p.Fault = rpc.Clip(s.Failed.Error())
	}
}

func (p *Replica) group(g host.Group, counts bool) {
	p.raft(g.Raft())
	p.Server = g.ServerID()
	if p.Epoch = 0; len(p.Servers) > 0 {
		p.Epoch = g.Epoch()
	}
	if !counts {
		return
	}
	_, view, _ := g.Published()
	p.Config, p.States = view.Num(), g.States()
	p.Closed, p.Point = view.Standby()
	if p.Leading {
		for s := range view.Shards() {
			if !view.Shard(shard.ID(s)).Status.Serves() {
				continue // what left counts at its new owner
			}
			n := g.Count(shard.ID(s))
			p.Keys, p.Bytes = p.Keys+n.Keys, p.Bytes+n.Bytes
		}
	}
}
