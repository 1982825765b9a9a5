//go:build redis

package differential

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// recovery loses group 1 during transactions and perhaps a move, and recovers it from a replica
// that lags. That loses writes, so each key need only be consistent in itself.
func (r tinyRound) recovery(t *testing.T) {
	// After a short lag the other group still knows the survivor's transactions, and after a long one not.
	for _, lag := range []int{4, 80} {
		t.Run(fmt.Sprint("lag", lag), func(t *testing.T) { r.recoverAfter(t, lag) })
	}
}

// recoverAfter has the survivor miss so many renames.
func (r tinyRound) recoverAfter(t *testing.T, lag int) {
	c := r.begin(t, mixedGrammar)
	c.run(150, tinyDepth, grammar.inAnyForm)
	survivor, lost := r.Node("e"), []*harness.Node{r.Node("c"), r.Node("d")}
	writing, stopWriting := context.WithCancel(t.Context())
	defer stopWriting()
	keys, w := c.renamedKeys(), r.newWriters(t)
	w.keepRenaming(writing, keys)
	w.keepTransacting(writing, c.grammar, r.seed)
	w.awaitRenames(2 * len(keys))
	w.mayFail.Store(true)
	if c.random.IntN(2) == 0 {
		check(t, r.moveShard(c.random))
	}
	check(t, survivor.Kill())
	w.awaitRenames(lag)
	for _, n := range lost {
		check(t, n.Kill())
	}
	stopWriting() // or the clients might overwrite a torn key
	check(t, w.client.Close())

	check(t, survivor.Start())
	check(t, harness.Await(tinyTimeout, func(context.Context) error { // it is refused until the loss is known
		return r.run("group", "recover", "1", "--from", survivor.Name, "--accept-data-loss")
	}))
	for _, n := range lost {
		check(t, n.Wipe())
		check(t, n.Start())
	}
	r.awaitVoters(t)
	r.checkKeys(t)
	r.awaitLastWrites(t)
	r.checkKeys(t)
	check(t, r.run("verify"))
}

// awaitLastWrites waits until the gateway has ended the writers' connections. It goes on with a
// command whose client has hung up, and that write must not arrive during the next comparison.
func (r tinyRound) awaitLastWrites(t *testing.T) {
	ask := r.connect(t, 2)
	check(t, harness.Await(tinyTimeout, func(context.Context) error {
		clients := ask(plain("CLIENT", "LIST"))[0]
		if strings.HasPrefix(clients, "-") || strings.Contains(clients, "name="+writerName) {
			return fmt.Errorf("writers may still be connected: %s", clients)
		}
		return nil
	}))
}

// keepTransacting has several clients contend for the keys of a grammar, until ctx ends.
func (w *writers) keepTransacting(ctx context.Context, g grammar, seed uint64) {
	for i := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, i))
		inBackground(ctx, w.t, func() error {
			transaction := w.client.TxPipeline()
			for _, c := range g.several(random) {
				var args []any
				for _, arg := range c.args {
					args = append(args, arg)
				}
				transaction.Do(ctx, args...)
			}
			_, _ = transaction.Exec(ctx) // the replies depend on the order of the clients
			return nil
		})
	}
}

// checkKeys fails unless every key is consistent in itself.
func (r tinyRound) checkKeys(t *testing.T) {
	ask, client, checked := r.connect(t, 2), r.client(t), 0
	for _, db := range mixedDatabases {
		ask(plain("SELECT", db))
		for _, key := range keysOf(ask) {
			check(t, checkKey(client, db, key))
			checked++
		}
	}
	if checked == 0 {
		t.Error("no key is left")
	}
}
