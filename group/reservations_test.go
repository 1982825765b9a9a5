package group

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

func loadQuery(num uint64, queue bool, keys ...kv.Key) *txn.Query {
	q := &txn.Query{Owner: txn.Owner{Num: num}, Exclusive: true, Lease: 1000, Queue: queue}
	for _, key := range keys {
		q.Ops = append(q.Ops, txn.Op{Key: key})
	}
	return q
}

func TestRenewedLeaseLastsUntilItsHolderStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table reservations
		key := kv.Key{Name: "a"}
		holder, waiter := loadQuery(1, true, key), loadQuery(2, true, key)
		table.Acquire(t.Context(), holder)
		mark := 0
		for range 20 {
			table.Renew(holder)
			ctx, cancel := context.WithTimeout(t.Context(), 900*time.Millisecond)
			refusal := table.Acquire(ctx, waiter)
			cancel()
			if refusal.Verdict != txn.Behind || refusal.Records == mark {
				t.Fatalf("the waiter sees no progress: %+v", refusal)
			}
			mark = refusal.Records
		}
		start := time.Now()
		if a := table.Acquire(t.Context(), waiter); a.Verdict != txn.OK || time.Since(start) != 100*time.Millisecond {
			t.Errorf("%+v after %v", a, time.Since(start))
		}
	})
}

func TestOlderPriorityPreempts(t *testing.T) {
	var table reservations
	a, b := kv.Key{Name: "a"}, kv.Key{Name: "b"}
	short, younger, older := loadQuery(1, false, a, b), loadQuery(2, false, a), loadQuery(3, false, a)
	younger.Priority, older.Priority = 20, 10
	for _, q := range []*txn.Query{short, younger, older} {
		if got := table.Acquire(t.Context(), q).Verdict; got != txn.OK {
			t.Fatalf("attempt %d: verdict %d", q.Owner.Num, got)
		}
	}
	if table.Renew(short) != txn.Busy || table.Renew(younger) != txn.Busy || table.Renew(older) != txn.OK || table.Taken(b, txn.Owner{}) {
		t.Error("the others have not lost all their keys")
	}
	table.Release(younger.Owner)
	if table.Acquire(t.Context(), younger).Verdict == txn.OK {
		t.Error("the younger attempt has taken the key back")
	}
}

func TestReservationsGoInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var table reservations
		a, b, granted := kv.Key{Name: "a"}, kv.Key{Name: "b"}, make(chan uint64, 9)
		ask := func(ctx context.Context, num uint64, keys ...kv.Key) {
			go func() {
				if table.Acquire(ctx, loadQuery(num, true, keys...)).Verdict == txn.OK {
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
		if table.Acquire(t.Context(), loadQuery(5, false, b)).Verdict != txn.Busy || table.Taken(a, txn.Owner{Num: 1}) || !table.Taken(a, txn.Owner{}) {
			t.Error("the keys are not reserved for their first askers")
		}
		giveUp()
		table.Release(txn.Owner{Num: 1})
		want(2, 0)
		want(4, time.Second) // the lease of 2 has ended
		if table.Release(txn.Owner{Num: 4}); !table.Empty() || len(table.List()) > 0 {
			t.Errorf("left over: %v", table.List())
		}
	})
}
