package spanning

import (
	"context"
	"fmt"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

// The writes of an ordered pipeline have many keys, so their commits can keep meeting each other's
// locks. Smaller commits or transactions would then cost many times as much. Instead each node
// gathers its pipelines into one large commit, and the nodes queue for a token. The token is a
// reservation, so a commit that does not get it is only more likely to be refused.

const tokenLease = 500 // ms

// tryPipeline is try for a pipeline's commands. It repeats them in the queue if they meet a lock.
// If that keeps failing, the lock is no pipeline's, and the job goes on like any other.
func (r *Runner) tryPipeline(j *job) {
	j.queued = r.advisor.pipelinesCollide(j.caches)
	r.try(j, true)
	for range maxRefusals {
		if !j.metLock() {
			break
		}
		j.queued = true
		r.try(j, true)
	}
	j.queued = false
}

// takeToken waits a while for the token, and returns the function that passes it on.
func (r *Runner) takeToken(caches kv.DBSet) (release func()) {
	// Clients cannot select that database. A cache has its own token, since its commits may wait for eviction.
	token := []txn.Op{{Key: kv.Key{DB: kv.FunctionDB, Name: fmt.Sprint("pipelines", caches)}}}
	ctx, cancel := context.WithTimeout(r.ctx, r.advisor.timeout(route{}))
	defer cancel()
	owner := r.coordinator.NewOwner()
	request := txn.Query{Kind: txn.Load, Ops: token, Owner: owner, Exclusive: true, Queue: true, Lease: tokenLease, NoTouch: true}
	_, _ = r.coordinator.Cluster(ctx).Query([]txn.Query{request}) // The commit is safe without it.
	return func() {
		r.coordinator.CleanUp(func(c txn.Cluster) error {
			_, err := c.Query([]txn.Query{{Kind: txn.Release, Ops: token, Owner: owner}})
			return err
		})
	}
}
