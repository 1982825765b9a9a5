package group

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"shardkv/group/consistency"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/internal/version"
)

// Failed yields the reason when the replica can serve no more and must be
// closed; see Open for what it means.
func (g *Group) Failed() <-chan error { return g.failed }

// fail records why this replica must stop; only the first reason is kept.
func (g *Group) fail(err error) {
	if g.fault.CompareAndSwap(nil, &err) {
		if !errors.Is(err, consensus.ErrRecovering) { // The owner reports that.
			g.cfg.Log.Error("replica stops", "group", g.cfg.Machine.GID, "server", g.cfg.ServerID, "reason", err)
		}
		g.failed <- err
	}
}

// failIfUnknown stops the replica if err is a version.ErrUnknown, and returns err.
func (g *Group) failIfUnknown(err error) error {
	if errors.Is(err, version.ErrUnknown) {
		g.fail(err)
	}
	return err
}

// check stops the replica if err says that its rows are damaged or of an unknown
// format. Otherwise it would go on leading and answer no read.
func (g *Group) check(err error) error {
	if why := g.store.Fault(err); why != nil {
		g.fail(why)
	}
	return err
}

// answer is check for a result that is about to leave the replica: one that has
// failed answers nothing.
func (g *Group) answer(err error) error {
	switch err = g.check(err); {
	case errors.Is(err, version.ErrUnknown):
		// Not wrapped: the caller may be another replica, which must not stop for it.
		return fmt.Errorf("%w: %v", ErrClosed, err)
	case err == nil && g.fault.Load() != nil:
		return ErrClosed
	}
	return err
}

// quietHandler mutes a replica that has stopped at an unknown format. All its
// loops fail until it is closed, and would bury the one line that its owner logs.
type quietHandler struct {
	slog.Handler
	g *Group
}

func (h quietHandler) Handle(ctx context.Context, r slog.Record) error {
	if err := h.g.fault.Load(); err != nil && errors.Is(*err, version.ErrUnknown) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h quietHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return quietHandler{h.Handler.WithAttrs(attrs), h.g}
}

func (h quietHandler) WithGroup(name string) slog.Handler {
	return quietHandler{h.Handler.WithGroup(name), h.g}
}

// Claim is the outcome of one comparison for one replica.
type Claim struct {
	Pin    string // names the comparison
	Index  uint64
	Shard  shard.ID
	Own    string // the replica's hash
	Others string // that of a majority of the voters
}

// Charge says that a replica's content is not its group's: it differed at two
// indexes, one after the other, each time hashed anew.
type Charge struct {
	Term uint64 // of the leader that compared
	By   [2]Claim
}

// DiffersError ends a replica whose content is not its group's: it must be
// rebuilt from its peers under a new server id.
type DiffersError struct {
	Index uint64
	Shard shard.ID
}

func (e *DiffersError) Error() string {
	return fmt.Sprintf("differed from its peers at index %d in shard %d", e.Index, e.Shard)
}

var errLeads = errors.New("this replica leads: it compares itself")

// Condemn quarantines this replica, which answers nothing from then on, if the
// charge is of this term and quotes two hashes that it has reported.
func (g *Group) Condemn(_ context.Context, c Charge) error {
	if g.replica.Status().Leading {
		return errLeads
	}
	if err := g.verifyCharge(c); err != nil {
		return err
	}
	g.quarantine(c)
	return nil
}

func (g *Group) verifyCharge(c Charge) error {
	by := [2]consistency.Mismatch{consistency.Mismatch(c.By[0]), consistency.Mismatch(c.By[1])}
	return g.hasher.Reported.Verify(consistency.Evidence{Term: c.Term, By: by}, g.replica.Term())
}

// transferTimeout is how long a quarantined leader tries to hand over.
const transferTimeout = 2 * time.Second

// quarantine stops the replica. Its owner is told before leadership is handed over,
// because it must record the fault before a crash loses it. Close waits for both.
func (g *Group) quarantine(c Charge) {
	last := c.By[1]
	var reason error = &DiffersError{last.Index, last.Shard}
	if !g.fault.CompareAndSwap(nil, &reason) {
		return
	}
	g.cfg.Log.Error("replica differs from its peers and stops", "group", g.cfg.Machine.GID, "server", g.cfg.ServerID,
		"shard", last.Shard, "index", last.Index, "hash", last.Own, "theirs", last.Others,
		"index_before", c.By[0].Index, "hash_before", c.By[0].Own, "theirs_before", c.By[0].Others)
	g.handing.Lock()
	defer g.handing.Unlock()
	g.failed <- reason
	ctx, cancel := context.WithTimeout(g.ctx, transferTimeout)
	defer cancel()
	if g.replica.Status().Leading {
		if err := g.replica.Transfer(ctx); err != nil {
			g.cfg.Log.Warn("leadership ends with the replica", "group", g.cfg.Machine.GID, "reason", err)
		}
	}
}
