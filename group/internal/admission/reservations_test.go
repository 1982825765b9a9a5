package admission

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

func TestTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table Reservations
		a, b, granted := kv.Key{Name: "a"}, kv.Key{Name: "b"}, make(chan uint64, 9)
		ask := func(ctx context.Context, num uint64, keys ...kv.Key) {
			go func() {
				if table.Acquire(ctx, txn.Owner{Num: num}, keys, time.Second, true) {
					granted <- num
				}
			}()
			synctest.Wait()
		}
		start := time.Now()
		want := func(num uint64, at time.Duration) {
			t.Helper()
			if got := <-granted; got != num || time.Since(start) != at {
				t.Fatalf("granted %d after %v, want %d after %v", got, time.Since(start), num, at)
			}
		}
		impatient, giveUp := context.WithCancel(t.Context())
		ask(t.Context(), 1, a)
		ask(t.Context(), 2, b, a, a)
		ask(impatient, 3, b)
		ask(t.Context(), 4, b) // nobody holds b, but 2 came first
		want(1, 0)
		if table.Acquire(t.Context(), txn.Owner{Num: 5}, []kv.Key{b}, time.Second, false) || table.Taken(a, txn.Owner{Num: 1}) || !table.Taken(a, txn.Owner{}) {
			t.Error("the keys are not reserved for their first askers")
		}
		giveUp()
		table.Release(txn.Owner{Num: 1})
		want(2, 0)
		want(4, time.Second) // the lease of 2 has ended
		if table.Release(txn.Owner{Num: 4}); !table.Empty() || len(table.queues) > 0 {
			t.Errorf("left over: %v", table.queues)
		}
	})
}
