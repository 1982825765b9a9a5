package peers

import (
	"testing"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/peers/topology"
)

// If this fails, a replica that does nothing more passes for one that is well, or
// one that is well for such a one.
func TestIdleReplicas(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		a, b := r.nodes["a"], r.nodes["b"].host(1)
		status := func(leader string, applied, commit uint64) {
			s := consensus.Status{Term: 5, Applied: applied, Commit: commit}
			if leader != "" {
				s.LeaderID = server(leader)
			}
			b.set(s, nil)
		}
		idle := func() (applies, led time.Duration) {
			report, err := a.NodeReport(t.Context(), "b")
			if err != nil {
				t.Fatal(err)
			}
			return a.Table().Nodes["b"].Idle(replicaOf(report, 1))
		}
		const poll = 200 * time.Millisecond // a report may be that old
		quiet := func(what string) {
			t.Helper()
			if applies, led := idle(); applies > poll || led > poll {
				t.Errorf("%s: it has applied nothing for %v and known no leader for %v", what, applies, led)
			}
		}
		status("a", 7, 7)
		<-time.After(time.Minute)
		quiet("an idle group")
		status("a", 7, 9)
		<-time.After(20 * time.Second)
		if applies, led := idle(); applies < 18*time.Second || applies > 20*time.Second || led > 0 {
			t.Errorf("it stood for 20 s: %v, without a leader %v", applies, led)
		}
		status("a", 8, 99)
		<-time.After(poll)
		quiet("it goes on, far behind")
		status("", 99, 99)
		<-time.After(20 * time.Second)
		if applies, led := idle(); led < 18*time.Second || led > 20*time.Second || applies > 0 {
			t.Errorf("it had no leader for 20 s: %v, applied nothing %v", led, applies)
		}
		r.net.Cut("a", "b")
		until(t, "silence", func() bool { return !a.Table().Nodes["b"].Answers })
		if a.Table().Nodes["b"].Deaf() {
			t.Error("deaf at once, before gossip can know better")
		}
		until(t, "that it is deaf", func() bool { return a.Table().Nodes["b"].Deaf() })
		r.net.Heal("a", "b")
		until(t, "an answer", func() bool { return a.Table().Nodes["b"].Answers })
		if a.Table().Nodes["b"].Deaf() {
			t.Error("it answers, and is deaf")
		}
		if _, led := idle(); led > 2*time.Second {
			t.Errorf("the time of its silence counts: %v", led)
		}
		status("a", 99, 99)
		<-time.After(poll)
		quiet("all is well again")
	}, "a", "b")
}

// dawdle takes so long. It makes no timer that is due already: see CONTRIBUTING.md.
func dawdle(d time.Duration) {
	if d > 0 {
		<-time.After(d)
	}
}

// replicaOf returns what the report says of a group; zero if nothing.
func replicaOf(p topology.Report, gid shard.GID) topology.Replica {
	for _, r := range p.Replicas {
		if r.GID == gid {
			return r
		}
	}
	return topology.Replica{}
}
