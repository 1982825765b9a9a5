package peers

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/internal/shard"
	"shardkv/node/peers/catalog"
)

func (p *Peers) adopt(c shard.Config) bool { return p.configs.Adopter()(c) }

// A config that the recovered ctrler did not keep must not come back from memory,
// from disk or from a call that was under way.
func TestRecoveredCtrlerRewindsConfigs(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		file := filepath.Join(t.TempDir(), "config")
		a := r.open("a", file)
		a.adopt(configNum(2))
		a.adopt(configNum(3))
		adopt := a.configs.Adopter()
		if err := a.Recovered(0, 2); err != nil {
			t.Fatal(err)
		}
		adopt(configNum(3))
		var saved catalog.Cache
		if err := saved.Load(file, testShards); err != nil || saved.Newest().Num != 2 || a.Config().Num != 2 || len(a.CachedConfigs()) != 1 {
			t.Errorf("saved %d (%v), newest %d, %d cached", saved.Newest().Num, err, a.Config().Num, len(a.CachedConfigs()))
		}
	})
}

func TestRecoveredGroupForgetsLostReplicas(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		a := r.nodes["a"]
		r.nodes["b"].host(1).set(leading("b", 5), nil)
		until(t, "b leads and reports", func() bool { return a.Table().Leaders[1] == "b" && len(a.Replicas(1)) == 1 })
		r.nodes["b"].close()
		synctest.Wait()
		if err := a.Recovered(1, 0); err != nil || a.Table().Leaders[1] != "" || len(a.Replicas(1))+len(a.Candidates(1)) > 0 {
			t.Errorf("leaders %v, replicas %v, candidates %v: %v", a.Table().Leaders, a.Replicas(1), a.Candidates(1), err)
		}
	}, "a", "b")
}

// noRows is a placement.Tx that stores nothing.
type noRows struct{ placement.Tx }

func (noRows) Put(_, _ []byte) {}

// If this fails, a node drops its registry because a leader that was just replaced lacks the newest entries.
func TestHandoverOfCtrlerKeepsTheRegistry(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		cluster := placement.Cluster{ID: "k", Name: "test", Shards: testShards, Placement: placement.Balanced, CtrlerReplicas: 3, GroupReplicas: 3}
		state, _ := placement.New().Step(noRows{}, placement.CreateCluster{Cluster: cluster})
		a, old := r.nodes["a"], r.nodes["b"].keep("b", 1)
		old.set(func() { old.state, old.status.Applied = state, 12 })
		until(t, "a has the registry", func() bool { return a.Registry().At == 12 })
		next := r.nodes["c"].keep("b", 1)
		handOver := func() {
			old.set(func() { old.status = following("c", 2) })
			next.set(func() { next.status = leading("c", 2) })
		}
		old.set(func() { old.status.Applied, old.asked = 10, handOver })
		<-time.After(5 * time.Second)
		if at := a.Registry().At; at != 12 {
			t.Errorf("the registry went back to index %d", at)
		}

		next.set(func() { next.state, next.status.Applied = state, 10 })
		until(t, "a drops what the leader has forgotten", func() bool { return a.Registry().At == 10 })
	}, "a", "b", "c")
}
