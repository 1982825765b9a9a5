package peers

import (
	"path/filepath"
	"testing"
	"testing/synctest"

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
