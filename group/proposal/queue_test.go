package proposal

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/fairshare"
	"shardkv/internal/consensus"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

const roomy = 1 << 30

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func commands(n int) *submission {
	return &submission{commands: n, bytes: n, done: make(chan struct{})}
}

// TestGather: after an entry the next one waits for those whom it answered, for
// twice as long as it took but never longer than the bound, unless the machine is
// busy, and an entry that is full, or the first of all, does not wait.
func TestGather(t *testing.T) {
	for _, c := range []struct {
		name    string
		least   time.Duration // of the entries before; 0: there were none
		took    time.Duration // of the last one
		telling bool
		waiting int           // commands that came meanwhile
		back    int           // commands that come at once after it
		want    time.Duration // that the next one waits
	}{
		{"most are back", time.Millisecond, 10 * time.Millisecond, true, 3, 6, 0},
		{"some stay away", 0, 10 * time.Millisecond, true, 3, 5, gatherTimeout},
		{"a busy machine", time.Millisecond, 5 * time.Millisecond, true, 3, 5, 15 * time.Millisecond},
		{"a large entry", time.Millisecond, 10 * time.Millisecond, false, 3, 5, gatherTimeout},
		{"a hanging one", time.Millisecond, time.Second, true, 3, 5, busyTimeout},
		{"hosts far apart", 9 * time.Millisecond, 10 * time.Millisecond, true, 3, 5, gatherTimeout},
		{"a short way", 0, 600 * time.Microsecond, true, 3, 5, 1200 * time.Microsecond},
		{"enough for an entry", time.Millisecond, 10 * time.Millisecond, true, fillCommands, 1, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := queue{most: roomy, least: c.least}
				put := func(n int) {
					if err := q.put(commands(n)); err != nil {
						t.Fatal(err)
					}
				}
				put(8)
				start := time.Now()
				if n := len(q.take()); n != 1 || time.Since(start) != 0 {
					t.Fatalf("the first entry: %d submissions after %v", n, time.Since(start))
				}
				put(c.waiting)
				q.landed(8, c.took, c.telling)
				put(c.back)
				start = time.Now()
				n := len(q.take())
				if took := time.Since(start); n != 2 || took != c.want {
					t.Errorf("the next entry left with %d submissions after %v, want 2 after %v", n, took, c.want)
				}
				q.close()
			})
		})
	}
}

// If this fails, a group among many on a busy machine makes ever smaller entries, or the
// clients that are left when most have gone wait for the others for ever.
func TestGatherTheUsual(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const quick, slow = time.Millisecond, 10 * time.Millisecond
		q := queue{most: roomy}
		defer q.close()
		entry := func(n int, took time.Duration) (waited time.Duration) {
			start := time.Now()
			must(t, q.put(commands(n)))
			q.take()
			q.landed(n, took, true)
			return time.Since(start)
		}
		for range 10 * usualOf {
			entry(20, quick)
		}
		entry(5, quick)
		if waited := entry(5, slow); waited != 0 {
			t.Errorf("on a quiet machine 5 commands after 5 waited %v", waited)
		}
		if waited := entry(5, slow); waited != busyTimeout {
			t.Errorf("on a busy one they waited %v, though 20 are usual", waited)
		}
		entry(1, slow)
		if waited := entry(1, slow); waited != 0 {
			t.Errorf("a lone client waited %v", waited)
		}
		for range 3 * usualOf {
			entry(5, slow)
		}
		if waited := entry(5, slow); waited != 0 {
			t.Errorf("they wait %v when 5 have long been usual", waited)
		}
	})
}

// If this fails, a few small commands have one entry write hundreds of megabytes on each
// replica: 256 times EXPIRE on values of 1 MB.
func TestEntryByWeight(t *testing.T) {
	q := queue{most: roomy}
	c := kv.Command{Op: kv.OpExpire, Args: [][]byte{[]byte("key"), []byte("60")}}
	for range entryCommands {
		if err := q.put(&submission{commands: 1, bytes: c.Size(), weight: c.Weight()}); err != nil {
			t.Fatal(err)
		}
	}
	if n := len(q.take()); n < fillCommands/2 || n > fillCommands {
		t.Errorf("%d in one entry", n)
	}
}

// If this fails, a leader that is behind holds all that is sent to it, or refuses a large
// submission where it would take a small one.
func TestQueueIsBounded(t *testing.T) {
	q := queue{most: 100}
	for i, step := range []struct {
		bytes int
		want  error
		take  bool
	}{
		{bytes: 60}, {bytes: 40}, {bytes: 1, want: consensus.ErrOverloaded, take: true},
		{bytes: 99}, {bytes: 101}, {bytes: 1, want: consensus.ErrOverloaded},
	} {
		if err := q.put(&submission{commands: 1, bytes: step.bytes}); !errors.Is(err, step.want) {
			t.Errorf("step %d: %v, want %v", i, err, step.want)
		}
		if step.take {
			q.take()
		}
	}
}

func TestFullShareRefusesOnlyLargeSubmissions(t *testing.T) {
	q := queue{most: roomy, pool: fairshare.New(fairshare.Sizes{Queues: 1 << 20}).Queues}
	must(t, q.put(&submission{bytes: 4 << 20}))
	must(t, q.put(&submission{bytes: smallBytes}))
	if err := q.put(&submission{bytes: smallBytes + 1}); !errors.Is(err, consensus.ErrOverloaded) {
		t.Errorf("a large submission beyond the share: %v", err)
	}
}

// wakes counts how often a waiter of a condition goes on.
type wakes struct {
	sync.Locker
	n atomic.Int64
}

func (w *wakes) Lock() {
	w.n.Add(1)
	w.Locker.Lock()
}

// If this fails, each submission wakes a loop that finds no entry due, which costs
// more than the submission, or one that is due waits though a loop is free.
func TestWakeOnlyForAnEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := queue{most: roomy}
		w := &wakes{Locker: &q.mu}
		q.ready.L = w
		taken := make(chan int, proposers)
		take := func() { taken <- len(q.take()) }
		for range proposers {
			go take()
		}
		synctest.Wait()
		step := func(what string, want int64, do func()) {
			t.Helper()
			before := w.n.Load()
			do()
			synctest.Wait()
			if n := w.n.Load() - before; n != want {
				t.Errorf("%s: %d loops woke, want %d", what, n, want)
			}
		}
		put := func(n int) {
			for range n {
				if err := q.put(commands(1)); err != nil {
					t.Error(err)
				}
			}
		}
		step("the first command", 1, func() { put(1) })
		step("commands behind it", 0, func() { put(fillCommands - 1) })
		step("the one that fills an entry", 1, func() { put(1) })
		step("one more", 0, func() { put(1) })
		step("an entry is back", 0, func() { q.landed(fillCommands, time.Millisecond, true) })
		step("the last one is back", 0, func() { q.landed(1, time.Millisecond, true) })
		step("those who were waited for stay away", 1, func() { <-time.After(gatherTimeout) })
		for _, want := range []int{1, fillCommands, 1} {
			if n := <-taken; n != want {
				t.Errorf("an entry of %d submissions, want %d", n, want)
			}
		}
		q.close()
	})
}

// steps returns the steps of one transaction for n shards.
func steps(kind txn.StepKind, seq uint64, n int) (batches []machine.EncodedBatch) {
	for range n {
		batches = append(batches, machine.EncodedBatch{Commands: 1, Step: &txn.Step{Kind: kind, ID: txn.ID{Seq: seq}}})
	}
	return batches
}

// If this fails, a lone client's transactions wait for clients that do not exist.
func TestLoneTransactionsDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(roomy, fairshare.Pool{}, func(batches []machine.EncodedBatch) ([]machine.BatchReply, error) {
			<-time.After(time.Millisecond)
			return make([]machine.BatchReply, len(batches)), nil
		})
		go p.Run()
		defer p.Close()
		start := time.Now()
		for seq := range uint64(10) {
			for _, batches := range [][]machine.EncodedBatch{steps(txn.Prepare, seq+1, 5), steps(txn.Apply, seq+1, 4), steps(txn.Forget, seq+1, 1)} {
				_, err := p.Submit(t.Context(), batches)
				must(t, err)
			}
		}
		if took := time.Since(start); took != 30*time.Millisecond {
			t.Errorf("30 entries of 1 ms took %v", took)
		}
	})
}

// If this fails, steps wait for the timer although nobody comes, or many clients get small entries.
func TestStepsWaitOnlyIfOthersJoin(t *testing.T) {
	for joining, want := range map[int]int{0: 2, fruitful: 2 * skipEntries} {
		synctest.Test(t, func(t *testing.T) {
			q, waits := queue{most: roomy}, 0
			defer q.close()
			must(t, q.put(commands(1)))
			q.take()
			for range 2 * skipEntries {
				q.landed(10, time.Millisecond, true)
				start := time.Now()
				for range 1 + joining {
					must(t, q.put(newSubmission(steps(txn.Commit, 1, 1))))
				}
				if q.take(); time.Since(start) > 0 {
					waits++
				}
			}
			if waits != want {
				t.Errorf("with %d joining, %d entries waited", joining, waits)
			}
		})
	}
}

// If this fails, an Apply costs an entry before its successor's, or waits for one for ever.
func TestHeldBatchesShareTheNextEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		one := []machine.EncodedBatch{{Commands: 1}}
		entries := make(chan int, 4)
		p := New(roomy, fairshare.Pool{}, func(batches []machine.EncodedBatch) ([]machine.BatchReply, error) {
			entries <- len(batches)
			return make([]machine.BatchReply, len(batches)), nil
		})
		go p.Run()
		defer p.Close()
		for _, test := range []struct {
			then    func()
			batches int
			wait    time.Duration
		}{{p.Flush, 1, 0}, {func() { _, _ = p.Submit(t.Context(), one) }, 2, 0}, {func() {}, 1, holdTimeout}} {
			start := time.Now()
			go func() { _, _ = p.SubmitLater(t.Context(), one) }()
			synctest.Wait()
			test.then()
			if n := <-entries; n != test.batches || time.Since(start) != test.wait {
				t.Errorf("%d batches after %v, want %d after %v", n, time.Since(start), test.batches, test.wait)
			}
			<-time.After(time.Second)
		}
	})
}

// If this fails, the command after a lone client's EXEC waits for others that never come.
func TestWideBatchIsOneClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := queue{most: roomy}
		must(t, q.put(newSubmission([]machine.EncodedBatch{{Commands: 5, WideKeys: make([][]byte, 5)}})))
		q.landed(q.take()[0].clients, time.Millisecond, true)
		must(t, q.put(commands(1)))
		start := time.Now()
		q.take()
		if waited := time.Since(start); waited != 0 {
			t.Errorf("the next entry waited %v", waited)
		}
	})
}
