package node

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"shardkv/internal/kv"
	"shardkv/node/config"
)

// A step waits only briefly for an entry that it can share, so the counts need virtual time.
func TestEntriesOfTransactions(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		n := twoGroups(t)
		other := gateway(t, n, func(*config.Config) {}, slog.New(slog.DiscardHandler))
		await(t, "gateway", func() bool { return len(other.peers.Config().Groups) == 2 && other.allServing(t.Context()) })
		settle()
		for i, test := range []func(txnRig){txnRig.entries, txnRig.successors} {
			prefix := fmt.Sprint("case", i)
			test(txnRig{newTxnClient(t, other), [2]*Node{n, other}, keyOfGroup(n, 1, prefix), keyOfGroup(n, 2, prefix)})
		}
	})
}

func (r txnRig) entries() {
	before := r.logged()
	r.want("nil nil", "MGET %s %s", r.b, keyOfGroup(r.nodes[0], 1, "none"))
	r.run(multi("INCR "+r.a, "INCR "+keyOfGroup(r.nodes[0], 1, "near")))
	if entries := r.logged() - before; entries != 1 {
		r.t.Errorf("an MGET and a transaction within one group took %d entries, want 1", entries)
	}
}

// successors counts the entries of transactions that follow each other on the same keys.
func (r txnRig) successors() {
	const rounds = 10
	for _, test := range []struct {
		entries uint64
		lines   []string
	}{
		{2, []string{"MSET %s 1 %s 2"}},
		{4, []string{"DEL %s %s", "ZADD %s 1 job; HSET %s job 1"}}, // each creates collections, or deletes them
		{2, []string{"EXISTS %s %s; ZINCRBY %[1]s 1 job; HINCRBY %s job 1"}},
		{2, []string{"DEL %[1]s; RPUSH %[1]s job", "BRPOP %s %s 1"}}, // the second key plays no part
	} {
		entries := r.logged()
		attempts := transactionAttempts(r.t, r.nodes[1])
		for range rounds {
			for _, line := range test.lines {
				req := multi(strings.Split(fmt.Sprintf(line, r.a, r.b), ";")...)
				req.Keys = []kv.Key{{Name: r.a}, {Name: r.b}}
				r.run(req)
				// The Apply travels in the background. If the next Prepare overtakes it on the way
				// into the leader's queue, that costs an attempt.
				synctest.Wait()
			}
		}
		entries = r.logged() - entries
		attempts = transactionAttempts(r.t, r.nodes[1]) - attempts
		r.t.Logf("%d entries, %v attempts: %q", entries, attempts, test.lines)
		if entries > rounds*test.entries || attempts != float64(rounds*len(test.lines)) {
			r.t.Errorf("want %d entries for each of %d rounds, and one attempt for each transaction", test.entries, rounds)
		}
		await(r.t, "cleanup", func() bool { return len(r.nodes[0].ledRecords()) == 0 })
	}
}
