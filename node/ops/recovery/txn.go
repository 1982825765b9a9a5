package recovery

import (
	"fmt"
	"slices"
	"strings"

	"shardkv/group/machine"
	"shardkv/internal/adminapi"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

// transactions is what a replica holds of unfinished transactions.
type transactions struct {
	Serves    []shard.ID
	Intents   map[string]intents    // by ID
	Decisions map[string][]shard.ID // the participants, by ID
}

type intents struct {
	Home   shard.ID
	Shards []shard.ID

	Partial []shard.ID `json:",omitempty"` // those that may lack parts
	Keys    []string   `json:",omitempty"` // that they write, quoted; up to maxNamedKeys and one more
}

// maxNamedKeys is how many keys of a transaction a warning names.
const maxNamedKeys = 10

// with adds the next record of a table.
func (in intents) with(table *txn.Table, rec *txn.Record) intents {
	in.Home = rec.Home
	if !slices.Contains(in.Shards, rec.Shard) {
		in.Shards = append(in.Shards, rec.Shards()...)
		if rec.Part > 0 && (rec.Link == txn.Unlinked || !table.MustApply(rec.Shard, rec.ID, true)) {
			in.Partial = append(in.Partial, rec.Shard)
		}
	}
	for _, op := range rec.Ops {
		if op.Exclusive() && len(in.Keys) <= maxNamedKeys && !slices.Contains(in.Keys, op.Key.Quoted()) {
			in.Keys = append(in.Keys, op.Key.Quoted())
		}
	}
	return in
}

// hasAll says whether a shard certainly has all its writes.
func (in intents) hasAll(s shard.ID) bool {
	return slices.Contains(in.Shards, s) && !slices.Contains(in.Partial, s)
}

func transactionsOf(view *machine.View) transactions {
	t := transactions{Intents: map[string]intents{}, Decisions: map[string][]shard.ID{}}
	for s := range shard.ID(view.Shards()) {
		if view.Shard(s).Status.Serves() {
			t.Serves = append(t.Serves, s)
		}
	}
	for _, rec := range view.Transactions().All() {
		if id := rec.ID.String(); rec.Kind == txn.Commit {
			t.Decisions[id] = rec.Participants
		} else if rec.IsIntent() {
			t.Intents[id] = t.Intents[id].with(view.Transactions(), rec)
		}
	}
	return t
}

// halfApplied lists the transactions that the loss of a group may leave half applied.
// survivor is empty if the group is abandoned.
func (v survey) halfApplied(gid shard.GID, survivor transactions) (lines []string) {
	kept, healthy := map[shard.GID]transactions{gid: survivor}, map[shard.ID]bool{}
	for _, a := range v {
		for _, r := range a.Replicas {
			if _, seen := kept[r.GID]; !seen {
				kept[r.GID] = v.of(r.GID)[0].Transactions
				for _, s := range kept[r.GID].Serves {
					healthy[s] = true
				}
			}
		}
	}
	decided := map[string]bool{}
	for _, t := range kept {
		for id, participants := range t.Decisions {
			decided[id] = true
			safe := func(s shard.ID) bool { return healthy[s] || survivor.Intents[id].hasAll(s) }
			if lost := slices.DeleteFunc(slices.Clone(participants), safe); len(lost) > 0 {
				lines = append(lines, fmt.Sprintf("transaction %s: it has committed, but its writes to shards %v may be missing", id, lost)+keysClause(kept, id))
			}
		}
	}
	undecided := map[string]intents{}
	for holder, t := range kept {
		for id, in := range t.Intents {
			if !decided[id] && (holder == gid || !healthy[in.Home]) {
				undecided[id] = intents{Home: in.Home, Shards: append(undecided[id].Shards, in.Shards...)}
			}
		}
	}
	for id, in := range undecided {
		slices.Sort(in.Shards)
		lines = append(lines, fmt.Sprintf("transaction %s: its decision in shard %d is missing, so its writes to shards %v may be rolled back while others stay",
			id, in.Home, slices.Compact(in.Shards))+keysClause(kept, id))
	}
	slices.Sort(lines)
	return lines
}

// keysClause names the keys that the remaining intents of a transaction write. No other record has names.
func keysClause(kept map[shard.GID]transactions, id string) string {
	var keys []string
	for _, t := range kept {
		keys = append(keys, t.Intents[id].Keys...)
	}
	slices.Sort(keys)
	keys = slices.Compact(keys)
	switch {
	case len(keys) == 0:
		return ""
	case len(keys) > maxNamedKeys:
		return adminapi.KeysClause + strings.Join(keys[:maxNamedKeys], ", ") + " and more"
	}
	return adminapi.KeysClause + strings.Join(keys, ", ")
}
