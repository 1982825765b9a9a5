package router

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/wave"
	"shardkv/node/peers/rpc"
)

// waveFake has two groups in term 1. This node leads the first, which has a follower at the second's leader.
type waveFake struct {
	*fake
	Querier
	deposed atomic.Bool   // the first group has another leader, which this node has yet to find out
	delay   time.Duration // of the second group
	probes  atomic.Int64  // of the first group
}

func openWaves(t *testing.T) (*waveFake, *Router) {
	f := &waveFake{fake: newFake()}
	f.replicas = []string{"n1", "n2", "n3"}
	return f, open(t, f.fake, func(c *Config) {
		c.Waves = f
		c.Querier = f
	})
}

func (f *waveFake) ReadWave(ctx context.Context, node string, gid shard.GID, reads []group.Read, q *wave.Request) ([]group.ReadReply, wave.Answer, error) {
	a := wave.Answer{Quorum: wave.Quorum{Term: 1}}
	stale := f.deposed.Load() && node == "n1"
	switch {
	case gid == 2:
		<-time.After(f.delay)
	case q.SenderConfirms:
		a.Quorum = wave.Quorum{Term: 1, Missing: 1, Voters: []string{"n2", "n3"}}
	case stale:
		f.change(func() { f.leaders[1] = "n3" })
		return nil, a, &rpc.NotLeaderError{Leader: "n3"}
	default:
		f.probes.Add(1)
	}
	witness := wave.Witness{Server: node, Term: 1}
	if f.deposed.Load() {
		witness.Term++
	}
	a.Witnesses = slices.Repeat([]wave.Witness{witness}, len(q.TermsOf))
	if stale {
		return []group.ReadReply{{Reply: kv.BulkReply([]byte("stale"))}}, a, nil
	}
	replies, err := f.Read(ctx, node, gid, reads)
	return replies, a, err
}

func TestFollowersConfirmTerms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, r := openWaves(t)
		defer end(t, r)
		both := []string{"GET " + key(0, "k"), "GET " + key(1, "k")}
		expect(t, do(t, r.Conn(), both...), "nil", "nil")
		if n := f.probes.Load(); n > 0 {
			t.Errorf("the leader made %d probes, although the wave visited a follower", n)
		}
		f.deposed.Store(true)
		expect(t, do(t, r.Conn(), both...), "nil", "nil")
	})
}

// The write behind each read of the first group shows when that read was answered.
func TestSlowWitnessIsPassedOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, r := openWaves(t)
		defer end(t, r)
		f.delay = 300 * time.Millisecond
		var waited time.Duration
		for range 100 {
			start := time.Now()
			do(t, r.Conn(), "GET "+key(0, "k"), "GET "+key(1, "k"), "SET "+key(0, "k")+" v")
			writes := f.calls()
			waited += writes[len(writes)-1].at.Sub(start)
		}
		if waited == 0 || waited > 100*time.Millisecond {
			t.Errorf("100 reads waited %v for a witness", waited)
		}
	})
}
