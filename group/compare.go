package group

import (
	"cmp"
	"context"
	"slices"
	"time"

	"shardkv/group/consistency"
	"shardkv/internal/reconcile"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// Compare says how the leader compares its group's replicas in the background.
type Compare struct {
	Every    time.Duration // least time from the beginning of one pass over all shards to the next; default 1 h
	Throttle *Throttle     // shared by all replicas of the node; nil: its own
	Read     func(bytes int)
	Passed   func() // a pass is over in which every replica was heard
	Missed   func() // a piece was compared without one of them
	Differed func() // replicas differed at two indexes, one after the other
}

func (c *Compare) setDefaults() {
	if c.Every <= 0 {
		c.Every = time.Hour
	}
	if c.Throttle == nil {
		c.Throttle = &Throttle{}
	}
	if c.Read == nil {
		c.Read = func(int) {}
	}
	for _, f := range []*func(){&c.Passed, &c.Missed, &c.Differed} {
		if *f == nil {
			*f = func() {}
		}
	}
}

// Throttle limits what the replicas of a node read together in order to be
// compared. The zero value is ready to use.
type Throttle struct{ shared consistency.Throttle }

// Problems returns the unresolved differences between replicas that this leader
// has found, one line each.
func (g *Group) Problems() []string { return append(g.repairProblems(), g.findings.Lines()...) }

// checker returns what compares the replicas during one term.
func (g *Group) checker() *consistency.Checker {
	c := g.cfg.Compare
	return &consistency.Checker{
		Group: checked{g}, Every: c.Every, Throttle: &c.Throttle.shared, Findings: &g.findings,
		Log: g.cfg.Log.With("group", g.GID()), Passed: c.Passed, Missed: c.Missed, Differed: c.Differed,
	}
}

// checked implements consistency.Group.
type checked struct{ *Group }

func (g checked) Applied() uint64                   { return g.published.Load().Index }
func (g checked) Shards() int                       { return g.published.Load().View.Shards() }
func (g checked) Name(server string) string         { return g.nameOf(server) }
func (g checked) Advance(ctx context.Context) error { return g.advanceClock(ctx) }

func (g checked) ShardBytes(s shard.ID) int64 {
	if n := g.counts.Of(s); n.Counted() || g.published.Load().View.Shard(s).Status == migrate.Absent {
		return n.Bytes
	}
	return consistency.SpanBytes
}

func (g checked) Rebuilding(quarantined string) bool {
	gid, voters, spare := g.cfg.Machine.GID, 0, false
	candidates := g.cfg.Peers.Candidates(gid)
	for _, s := range g.replica.Status().Servers {
		name, reachable := g.cfg.Peers.Server(gid, s.ID)
		replaced := slices.ContainsFunc(candidates, func(c reconcile.Candidate) bool { return c.Name == name && c.ID != s.ID })
		if s.ID == quarantined || !reachable && replaced {
			return true
		}
		if s.Voter {
			voters++
		} else {
			spare = spare || reachable
		}
	}
	return voters < g.cfg.Voters && spare
}

func (g checked) Pin(ctx context.Context, server string) (string, uint64, error) {
	return g.cfg.Peers.Pin(ctx, server, g.GID())
}

func (g checked) Hash(ctx context.Context, server, pin string, index uint64, span consistency.Span) (consistency.Hashes, error) {
	list, err := g.cfg.Peers.HashSpan(ctx, server, g.GID(), pin, index, Span(span))
	return byShard(list), err
}

// quarantineTimeout is how long another replica may take to stop.
const quarantineTimeout = 5 * time.Second

func (g checked) Quarantine(ctx context.Context, server string, e consistency.Evidence) error {
	c := Charge{e.Term, [2]Claim{Claim(e.By[0]), Claim(e.By[1])}}
	if server == g.cfg.ServerID {
		g.quarantine(c)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, quarantineTimeout)
	defer cancel()
	return g.cfg.Peers.Condemn(ctx, server, g.GID(), c)
}

func (g *Group) nameOf(server string) string {
	name, _ := g.cfg.Peers.Server(g.cfg.Machine.GID, server)
	return cmp.Or(name, server)
}
