package backup

import (
	"errors"
	"slices"

	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/migrate"
)

// ErrMoved means that the pins lack a shard which moved under the barriers.
var ErrMoved = errors.New("a shard changed its group at that moment")

// Copy is what a group has of a shard; see migrate.Shard.
type Copy struct {
	Status     migrate.Status
	Num, Birth uint64
	Peer       shard.GID
}

func (c Copy) complete() bool { return c.Status.Serves() || c.Status == migrate.BePulling }

// Intent is a transaction's prepared part in one shard.
type Intent struct {
	ID          string
	Shard, Home shard.ID // Home holds the decision
}

// State is a group at one point of its log.
type State struct {
	Clock     int64             // the log time, less its offset from the clocks
	Copies    map[shard.ID]Copy // without absent shards
	Intents   []Intent
	Committed []string // transactions with a commit record here
}

// StateOf summarizes a view.
func StateOf(v *machine.View) State {
	st := State{Clock: v.Offset().ToWall(v.Clock()), Copies: map[shard.ID]Copy{}}
	for s := range shard.ID(v.Shards()) {
		if h := v.Shard(s); h.Status != migrate.Absent {
			st.Copies[s] = Copy{h.Status, h.Num, h.Birth, h.Peer}
		}
	}
	for _, rec := range v.Transactions().Intents() {
		st.Intents = append(st.Intents, Intent{rec.ID.String(), rec.Shard, rec.Home})
	}
	for _, rec := range v.Transactions().Decisions() {
		st.Committed = append(st.Committed, rec.ID.String())
	}
	return st
}

// Report is a group's state in its pin, and after its barrier was lifted.
type Report struct {
	GID            shard.GID
	Node           string // holds the pin
	Pinned, Lifted State
}

// Choose returns the cut that the pins make, without an ID. Every barrier must have
// been raised before the first was lifted, and none may have expired.
func Choose(shards int, reports []Report) (Cut, error) {
	cut := Cut{Shards: shards}
	for _, r := range reports {
		cut.Time = max(cut.Time, r.Pinned.Clock)
		cut.Sources = append(cut.Sources, Source{GID: r.GID, Node: r.Node})
	}
	for s := range shard.ID(shards) {
		if i := slices.IndexFunc(reports, func(r Report) bool { return r.current(s, reports) }); i >= 0 {
			cut.Sources[i].Shards = append(cut.Sources[i].Shards, s)
		} else if slices.ContainsFunc(reports, func(r Report) bool { return r.Pinned.Copies[s] != r.Lifted.Copies[s] }) {
			return Cut{}, ErrMoved
		} else {
			cut.Missing = append(cut.Missing, s)
		}
	}
	cut.decide(reports)
	return cut, nil
}

// current says whether no other group can have written a shard between this pin and
// the instant of the cut. That holds if the same copy is still served after that
// instant, or is frozen for a group that has not got it yet.
func (r Report) current(s shard.ID, all []Report) bool {
	before, after := r.Pinned.Copies[s], r.Lifted.Copies[s]
	if !before.complete() || !after.complete() || before.Birth != after.Birth {
		return false
	}
	return after.Status.Serves() || slices.ContainsFunc(all, func(next Report) bool {
		c := next.Lifted.Copies[s]
		return next.GID == after.Peer && c.Status == migrate.Pulling && c.Num == after.Num
	})
}

// decide commits the intents that have a commit record in any pin. The others are left out.
func (c *Cut) decide(reports []Report) {
	committed := map[string]bool{}
	for _, r := range reports {
		for _, id := range r.Pinned.Committed {
			committed[id] = true
		}
	}
	for i, r := range reports {
		src := &c.Sources[i]
		for _, in := range r.Pinned.Intents {
			switch {
			case !slices.Contains(src.Shards, in.Shard):
			case committed[in.ID]:
				src.Committed = append(src.Committed, in.ID)
			case slices.Contains(c.Missing, in.Home):
				c.Undecided = append(c.Undecided, in.ID)
			}
		}
	}
	slices.Sort(c.Undecided)
	c.Undecided = slices.Compact(c.Undecided)
}
