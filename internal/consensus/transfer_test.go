package consensus

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/base/wake"
)

// If this fails, a busy leader cannot hand over once its syncs outlast an election timeout.
func TestTransferFromASlowDisk(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{200 * time.Millisecond, 600 * time.Millisecond, 1200 * time.Millisecond} {
		for _, offset := range []time.Duration{delay / 8, delay / 2, delay * 7 / 8} {
			for _, named := range []bool{false, true} {
				t.Run(fmt.Sprint(offset, " into ", delay, ", named ", named), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) { transferDuringSync(t, delay, offset, named) })
				})
			}
		}
	}
}

// transferDuringSync begins a transfer at an offset into one of a busy leader's syncs.
func transferDuringSync(t *testing.T, delay, offset time.Duration, named bool) {
	w := newWorld(t)
	platters := w.onPlatters(true)
	l := w.form("a", "b", "c")
	w.propose(l, "x")
	disk := platters[l.c.ID]
	disk.delay.Store(int64(delay))
	defer func() { // Closing the log waits on a mutex, which would stop the fake clock during a sync.
		disk.delay.Store(0)
		pass(delay)
	}()
	var writers sync.WaitGroup
	defer writers.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range 3 {
		writers.Go(func() {
			for wake.Sleep(ctx, time.Millisecond) {
				l.Propose(ctx, []byte("y"))
			}
		})
		pass(delay / 3)
	}
	pass(3*delay + offset)
	var to []string
	if named {
		to = w.others(l)[:1]
	}
	if err := l.Transfer(t.Context(), to...); err != nil {
		t.Fatal(err)
	}
	w.propose(w.leader(l.c.ID), "z")
	if err := l.Status().Failed; err != nil {
		t.Error(err)
	}
}

func TestTransferWhenEveryDiskIsSlow(t *testing.T) {
	t.Parallel()
	const delay = 600 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		platters := w.onPlatters(true)
		l := w.form("a", "b", "c")
		w.propose(l, "x")
		for _, disk := range platters {
			disk.delay.Store(int64(delay))
		}
		defer func() {
			for _, disk := range platters {
				disk.delay.Store(0)
			}
			pass(delay)
		}()
		send(l, "y")
		pass(delay / 8)
		if err := l.Transfer(t.Context(), w.others(l)...); err != nil {
			t.Error(err)
		}
	})
}

// A follower whose main loop is stuck still answers heartbeats, but could not take over.
func TestHeirIsNotAStuckFollower(t *testing.T) {
	t.Parallel()
	for stuck := range 2 {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			l := w.form("a", "b", "c")
			w.propose(l, "x")
			w.same("x")
			followers := slices.Sorted(slices.Values(w.others(l)))
			id, healthy := followers[stuck], followers[1-stuck]

			// The main loop blocks on an observer that nobody reads.
			observed := make(chan raft.Observation)
			var fired atomic.Bool
			isFirstPreVote := func(o *raft.Observation) bool {
				_, ok := o.Data.(raft.RequestPreVoteRequest)
				return ok && !fired.Swap(true)
			}
			w.replicas[id].raft.RegisterObserver(raft.NewObserver(observed, true, isFirstPreVote))
			q := &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: 3, ID: []byte(l.c.ID), Addr: []byte(l.c.ID)}}
			go l.trans.Endpoint.RequestPreVote(raft.ServerID(id), raft.ServerAddress(id), q, new(raft.RequestPreVoteResponse))
			pass(2 * l.c.Timing.Election)

			if heir := l.heir(l.standing().term, nil); string(heir) != healthy {
				t.Errorf("the heir is %q, want %q", heir, healthy)
			}
			// If it is the only one named, the transfer fails and the leader goes on.
			err := l.Transfer(t.Context(), id)
			if s := l.Status(); err == nil || s.Failed != nil || !s.Leading {
				t.Errorf("the transfer returned %v; leading: %v, failed: %v", err, s.Leading, s.Failed)
			}
			select {
			case <-observed:
			default:
				t.Error("the fault did not fire")
			}
		})
	}
}
