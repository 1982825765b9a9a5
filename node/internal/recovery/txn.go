package recovery

import (
	"fmt"
	"slices"

	"shardkv/group/machine"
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
		} else {
			t.Intents[id] = intents{rec.Home, append(t.Intents[id].Shards, rec.Shard)}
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
			safe := func(s shard.ID) bool { return healthy[s] || slices.Contains(survivor.Intents[id].Shards, s) }
			if lost := slices.DeleteFunc(slices.Clone(participants), safe); len(lost) > 0 {
				lines = append(lines, fmt.Sprintf("transaction %s: it has committed, but its writes to shards %v may be missing", id, lost))
			}
		}
	}
	for holder, t := range kept {
		for id, in := range t.Intents {
			if !decided[id] && (holder == gid || !healthy[in.Home]) {
				lines = append(lines, fmt.Sprintf("transaction %s: its decision in shard %d is missing, so its writes to shards %v may be rolled back while others stay", id, in.Home, in.Shards))
			}
		}
	}
	slices.Sort(lines)
	return lines
}
