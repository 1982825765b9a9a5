//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/chaos/netns"
	"shardkv/internal/tooling/harness"
)

const (
	thinClients = 6
	thinRate    = 5_000_000 // bytes a second
	thinSlack   = time.Minute
)

// apart is a ctrler with some groups on three nodes, and one more group on three
// nodes of its own.
func apart(last int, first ...int) []harness.Spec {
	specs := harness.Three(first...)
	for _, name := range []string{"x", "y", "z"} {
		specs = append(specs, harness.Spec{Name: name, Groups: []int{last}})
	}
	return specs
}

// TestMoveOverThinLink moves a shard that is much larger than what a link of 5 MB/s
// carries in any time limit: it arrives whole, in about the time that its bytes
// take, while clients write to other shards of both groups.
func TestMoveOverThinLink(t *testing.T) {
	t.Parallel()
	seed := firstSeed(t)
	s := newSmall(t, "", apart(2, 1))
	b := s.homed(1, seed, form(12, 1000)*1_000_000)
	must(t, b.write(s.members[:3]))
	var receivers []*netns.Node
	for _, m := range s.members[3:] {
		receivers = append(receivers, m.link)
	}
	for _, m := range s.members[:3] {
		must(t, s.net.Narrow(m.link, receivers, thinRate*8/1000))
	}
	s.work("", thinClients, seed, s.members...)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var probes sync.WaitGroup
	var done [2]atomic.Int64
	for i, gid := range []int{1, 2} {
		key := s.homed(gid, seed, 0, b.shard()).key(0)
		probes.Go(func() { s.probe(ctx, s.members[3*i], key, &done[i]) })
	}
	least := time.Duration(b.bytes()) * time.Second / thinRate
	most := 2*least + thinSlack
	start := time.Now()
	out, errs, status := s.members[0].view().CLI(most, "group", "move", strconv.Itoa(b.shard()), "2", "--wait", "--timeout", most.String())
	took := time.Since(start)
	cancel()
	probes.Wait()
	if status != 0 {
		t.Fatalf("the move of %d bytes: exit status %d after %v: %s%s", b.bytes(), status, took, out, errs)
	}
	if took < least*9/10 { // what the link holds before it slows anything down is far less
		t.Errorf("%d bytes took %v: the link is not thin", b.bytes(), took)
	}
	s.note("%d bytes moved in %v, the link takes %v for them; meanwhile %d writes to another shard of group 1, %d of group 2",
		b.bytes(), took.Round(time.Millisecond), least, done[0].Load(), done[1].Load())
	if done[0].Load() == 0 || done[1].Load() == 0 {
		t.Error("a group did nothing for its clients meanwhile")
	}
	for _, m := range s.members[:3] {
		must(t, s.net.Unthrottle(m.link))
	}
	s.verdict()
	if err := b.there(s.members[5]); err != nil {
		t.Error(err)
	}
}

// probe writes to a key through a node, again and again until ctx ends, and counts
// what was done.
func (s *small) probe(ctx context.Context, m *member, key string, done *atomic.Int64) {
	conn := &harness.Client{Addr: m.view().Client}
	defer conn.Close()
	for wait(ctx, 10*time.Millisecond) {
		if _, out, _ := conn.Do("SET", key, "x"); out == harness.OK {
			done.Add(1)
		}
	}
}

// homed is ballast for a shard that a group owns, and that is none of others.
func (s *small) homed(gid int, seed uint64, bytes int, others ...int) ballast {
	s.t.Helper()
	owners := s.owners()
	for i := 0; ; i++ {
		tag := fmt.Sprint("at", i)
		id := int(shard.Of([]byte("{"+tag+"}"), shards))
		if owners[id] == gid && !slices.Contains(others, id) {
			return ballastOf(tag, seed, bytes)
		}
	}
}

// owners are the groups of all shards in the newest config.
func (s *small) owners() []int {
	s.t.Helper()
	var c struct{ Shards []int }
	must(s.t, harness.Await(10*time.Second, func(ctx context.Context) error {
		return s.members[0].view().Get(ctx, "/v1/config", &c)
	}))
	return c.Shards
}
