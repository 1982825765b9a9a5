package group

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/leader"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// setBatch returns a batch that sets n new keys of one shard, with the options of SET.
func setBatch(t testing.TB, seq uint64, n int, options string) machine.Batch {
	tag := fmt.Sprintf("{%d}", seq)
	b := machine.Batch{Lane: shard.Lane{Origin: 9}, Seq: seq, Shard: shard.Of([]byte(tag), testShards), Stamp: time.Now().UnixMilli()}
	for i := range n {
		args := [][]byte{[]byte("SET"), fmt.Append(nil, tag, i), []byte("value")}
		for word := range strings.FieldsSeq(options) {
			args = append(args, []byte(word))
		}
		c, err := kv.Parse(args)
		must(t, err)
		b.Commands = append(b.Commands, c)
	}
	return b
}

// slowTicks is a leader in virtual time. Its log applies one entry at a time: a
// Tick in tickCost, any other in a millisecond.
type slowTicks struct {
	donor
	turn chan struct{}
	seq  uint64
}

const tickCost = 25 * time.Millisecond

// withBacklog runs a test from the moment at which keys for 20 Ticks have expired.
func withBacklog(t *testing.T, test func(*testing.T, *slowTicks)) {
	synctest.Test(t, func(t *testing.T) {
		g := &slowTicks{donor: newDonor(t), turn: make(chan struct{}, 1)}
		g.clock.Wall = func() int64 { return time.Now().UnixMilli() }
		g.clock.Exchanged(1, nil, 1)
		for range 20 {
			g.set(machine.MaxHintsPerTick, "PX 1000")
		}
		<-time.After(time.Second)
		pacer := g.pacer(1)
		pacer.Tick, pacer.Advance = g.expire, g.advanceClock
		g.wg.Go(func() { pacer.Run(g.ctx) })
		test(t, g)
	})
}

func (g *slowTicks) expire(context.Context) (machine.Result, error) {
	return g.run(tickCost, machine.EncodeTick(g.clock.Stamp(1))), nil
}

func (g *slowTicks) advanceClock(context.Context) error {
	g.run(time.Millisecond, machine.EncodeBatches(g.clock.Stamp(1), nil))
	return nil
}

func (g *slowTicks) run(cost time.Duration, entry []byte) machine.Result {
	g.turn <- struct{}{}
	defer func() { <-g.turn }()
	<-time.After(cost)
	return g.commit(entry)
}

func (g *slowTicks) set(n int, options string) {
	g.seq++
	raw := setBatch(g.t, g.seq, n, options).Append(nil)
	g.run(time.Millisecond, machine.EncodeBatches(g.clock.Stamp(1), [][]byte{raw}))
}

// overdue returns for how long the oldest expired key has waited for its Tick.
func (g *slowTicks) overdue() time.Duration { return -g.pacer(1).UntilDue() }

func TestExpiryYieldsToClients(t *testing.T) {
	withBacklog(t, func(t *testing.T, g *slowTicks) {
		start, writes := time.Now(), 0
		for ; g.overdue() >= 0; writes++ {
			if g.set(1, ""); time.Since(start) > 10*time.Second {
				t.Fatal("the backlog stays")
			}
		}
		if alone := int(time.Since(start).Milliseconds()); writes < alone*9/10 {
			t.Errorf("%d writes beside the cleanup, %d without it", writes, alone)
		}
	})
}

// The keys come faster than paced Ticks alone delete them. Those with the longer
// life need two hints each.
func TestExpiryCatchesUpUnderLoad(t *testing.T) {
	for _, life := range []string{"PX 10", "PX 4500"} {
		withBacklog(t, func(t *testing.T, g *slowTicks) {
			for start := time.Now(); time.Since(start) < 12*time.Second; <-time.After(50 * time.Millisecond) {
				g.set(150, life)
			}
			if late := g.overdue(); late > 2*time.Second {
				t.Errorf("%s: cleanup is %v behind", life, late)
			}
		})
	}
}

// Reads go by the log clock, which must not wait for the next paced Tick.
func TestKeysVanishOnTimeBehindABacklog(t *testing.T) {
	withBacklog(t, func(t *testing.T, g *slowTicks) {
		for <-time.After(2 * tickCost); g.overdue() >= 0; <-time.After(time.Millisecond) {
			if lag := time.Since(time.UnixMilli(g.published.Load().View.Clock())); lag > tickCost+2*leader.TickPause {
				t.Fatalf("the log clock is %v behind", lag)
			}
		}
	})
}

// BenchmarkMassExpiry has 500,000 keys of three groups on three nodes expire at once.
// It reports the rate of one writer before and during the cleanup. Use -benchtime 1x.
func BenchmarkMassExpiry(b *testing.B) {
	const keys, perBatch, window = 500_000, 1000, 5 * time.Second
	owners := []shard.GID{1, 2, 3, 1, 2, 3, 1, 2}
	w := newWorld(b, "a", "b", "c")
	w.config(owners...)
	for _, gid := range owners[:3] {
		w.openAll(gid)
	}
	seq := uint64(0)
	set := func(n int, options string) {
		seq++
		batch := setBatch(b, seq, n, options)
		w.await("write", func() bool {
			replies, err := w.leader(owners[batch.Shard]).Execute(b.Context(), []machine.Batch{batch})
			return err == nil && replies[0].Code == machine.OK
		})
	}
	for range keys / perBatch {
		set(perBatch, "EX 300")
	}
	for _, g := range w.groups {
		_, err := g.store.Checkpoint()
		must(b, err)
	}
	cleaning := func() (n int) {
		for _, gid := range owners[:3] {
			if p := w.leader(gid).published.Load(); p.Expiry != 0 && p.Expiry <= p.View.Clock() {
				n++
			}
		}
		return n
	}
	rate := func(groups int) float64 {
		start, first := time.Now(), seq
		for time.Since(start) < window && cleaning() == groups {
			set(1, "")
		}
		return float64(seq-first) / time.Since(start).Seconds()
	}
	before := rate(0)
	w.mu.Lock()
	for _, node := range w.nodes {
		w.skew[node] = 300_000
	}
	w.mu.Unlock()
	w.await("expiry", func() bool {
		set(1, "")
		for _, gid := range owners[:3] {
			w.leader(gid).published.Due.Wake() // its timer does not know that the clock has jumped
		}
		return cleaning() == 3
	})
	during := rate(3)
	b.ReportMetric(before, "before-writes/s")
	b.ReportMetric(during, "during-writes/s")
	b.ReportMetric(during/before, "ratio")
}
