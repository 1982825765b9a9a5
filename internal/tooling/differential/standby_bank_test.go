//go:build redis

package differential

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/tooling/harness"
)

const (
	bankDB       = "2"
	bankAccounts = 12
)

// bank sends transfers to the nodes of both sites, and names each in a ledger.
// If both sites were ever open, the ledger would lack an acknowledged one.
type bank struct {
	ledger string
	stop   func()

	mu    sync.Mutex
	acked []string
}

func (d *drill) startBank(t *testing.T) *bank {
	b := &bank{ledger: t.Name()}
	nodes := slices.Concat(d.primary.Nodes, d.standby.Nodes)
	var steps []func(context.Context)
	for range 2 {
		random := d.fork()
		account := func() string { return fmt.Sprint("account", random.IntN(bankAccounts)) }
		steps = append(steps, func(ctx context.Context) {
			client := &harness.Client{Addr: nodes[random.IntN(len(nodes))].Client, Timeout: tinyTimeout}
			defer client.Close()
			id := fmt.Sprint(random.Uint64())
			results := client.Pipeline([]string{"SELECT", bankDB}, []string{"MULTI"},
				[]string{"DECRBY", account(), "5"}, []string{"INCRBY", account(), "5"}, []string{"RPUSH", b.ledger, id}, []string{"EXEC"})
			if exec := results[len(results)-1]; exec.Err == nil && exec.Reply != nil {
				b.mu.Lock()
				b.acked = append(b.acked, id)
				b.mu.Unlock()
			}
			wake.Sleep(ctx, 10*time.Millisecond)
		})
	}
	b.stop = repeatUntilStopped(t, steps...)
	return b
}

func (b *bank) acknowledged() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.acked)
}

func (b *bank) awaitTransfer(t *testing.T) {
	check(t, harness.Await(tinyTimeout, func(context.Context) error {
		if len(b.acknowledged()) == 0 {
			return errors.New("no transfer was acknowledged")
		}
		return nil
	}))
}

// check fails unless the accounts sum up to 0, and the ledger has the wanted transfers and none twice.
func (b *bank) check(t *testing.T, s *site, wanted []string) {
	t.Helper()
	client := &harness.Client{Addr: s.gateway.Client, Timeout: tinyTimeout}
	defer client.Close()
	mget := []string{"MGET"}
	for i := range bankAccounts {
		mget = append(mget, fmt.Sprint("account", i))
	}
	results := client.Pipeline([]string{"SELECT", bankDB}, mget, []string{"LRANGE", b.ledger, "0", "-1"})
	check(t, errors.Join(results[1].Err, results[2].Err))
	sum := 0
	for _, balance := range results[1].Reply.([]any) {
		n, _ := strconv.Atoi(fmt.Sprint(balance)) // An unused account is nil.
		sum += n
	}
	if sum != 0 {
		t.Fatalf("the accounts sum up to %d: %v", sum, results[1].Reply)
	}
	stored := map[any]bool{}
	for _, id := range results[2].Reply.([]any) {
		if stored[id] {
			t.Fatalf("the ledger has the transfer %s twice", id)
		}
		stored[id] = true
	}
	for i, id := range wanted {
		if !stored[id] {
			t.Fatalf("the ledger lacks transfer %d of %d", i+1, len(wanted))
		}
	}
}
