package peers

import (
	"slices"
	"time"

	"shardkv/internal/shard"
)

// CachedConfigs returns the configs that this node remembers, in no order.
func (p *Peers) CachedConfigs() []shard.Config { return p.configs.All() }

// Recovered forgets what was heard from a Raft group before it was recovered.
// For the ctrler that includes the registry, and the configs above keep: their
// numbers will be used again.
func (p *Peers) Recovered(gid shard.GID, keep uint64) error {
	p.mu.Lock()
	delete(p.leaders, gid)
	for _, s := range p.nodes { // The last report of a lost node would make its replica a member again.
		if i := slices.IndexFunc(s.report.Replicas, func(r Replica) bool { return r.GID == gid }); i >= 0 {
			s.report.Replicas = slices.Clone(s.report.Replicas)
			s.report.Replicas[i] = Replica{GID: gid}
			s.fingerprint = s.report.fingerprint()
		}
		s.suspected = time.Now() // The relay may still have such a report.
	}
	if gid == 0 {
		p.rewinds.Add(1)
		p.registry = registered{refreshing: p.registry.refreshing}
		p.configs.Rewind(keep)
	}
	p.rebuild()
	p.mu.Unlock()
	p.Wake()
	if gid == 0 && p.cfg.ConfigFile != "" {
		return p.configs.Save(p.cfg.ConfigFile)
	}
	return nil
}

// unlessRewound is called before configs or the registry are fetched. The function
// that it returns calls store under p.mu, unless the ctrler was recovered meanwhile.
func (p *Peers) unlessRewound() func(store func()) bool {
	before := p.rewinds.Load()
	return func(store func()) bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.rewinds.Load() != before {
			return false
		}
		store()
		return true
	}
}
