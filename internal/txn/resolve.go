package txn

import (
	"cmp"
	"errors"

	"shardkv/internal/shard"
)

// cleanupAfter returns the task that resolves the intents of some Prepares, given the outcome of their attempt.
func cleanupAfter(outcome error, commit *Step, prepares []Step) func(Cluster) error {
	id, home := commit.ID, commit.Shard
	intents := make([]Step, len(prepares))
	for i, p := range prepares { // without the writes, which the task would keep in memory
		intents[i] = Step{Shard: p.Shard, Covered: p.Covered, intentFills: p.Fills()}
	}
	return func(c Cluster) error {
		switch {
		case outcome == nil:
			return complete(c, id, home, intents)
		case errors.Is(outcome, ErrInDoubt):
			return decide(c, id, home, intents)
		}
		return resolve(c, Rollback, id, intents)
	}
}

// Recover finishes a record without its coordinator. It is safe at any time, also with
// a stale record, but aborts a transaction that has not committed yet.
func Recover(c Cluster, rec *Record) error {
	if rec.Kind == Commit {
		return complete(c, rec.ID, rec.Shard, stepsTo(rec.Participants))
	}
	return decide(c, rec.ID, rec.Home, []Step{{Shard: rec.Shard, Covered: rec.Covered, intentFills: rec.Fills()}})
}

// stepsTo returns a step for each shard, of which only the address is set.
func stepsTo(shards []shard.ID) []Step {
	steps := make([]Step, len(shards))
	for i, s := range shards {
		steps[i].Shard = s
	}
	return steps
}

// decide resolves intents as their home shard says.
func decide(c Cluster, id ID, home shard.ID, intents []Step) error {
	switch err := send(c, Step{Kind: Decide, ID: id, Shard: home}); {
	case err == nil:
		return resolve(c, Apply, id, intents)
	case errors.Is(err, ErrConflict):
		return resolve(c, Rollback, id, intents)
	default:
		return err
	}
}

// complete applies a committed transaction everywhere, and then drops its decision.
func complete(c Cluster, id ID, home shard.ID, intents []Step) error {
	if err := resolve(c, Apply, id, intents); err != nil {
		return err
	}
	return send(c, Step{Kind: Forget, ID: id, Shard: home})
}

// resolve sends an Apply or a Rollback to the address of each step. It repeats one while its shard
// has parts left to apply, which may also be the answer to a Rollback; see Table.MustApply.
func resolve(c Cluster, kind StepKind, id ID, steps []Step) error {
	var failed error
	for len(steps) > 0 {
		for i := range steps {
			steps[i].Kind = kind
			steps[i].ID = id
		}
		var again []Step
		for i, err := range c.Send(steps) {
			switch {
			case errors.Is(err, ErrBusy):
				again = append(again, steps[i])
			case errors.Is(err, ErrConflict) && steps[i].Wide(): // the intent may have been split
				again = append(again, stepsTo(steps[i].Covered)...)
			default:
				failed = cmp.Or(failed, err)
			}
		}
		steps = again
	}
	return failed
}
