//go:build chaos

package chaos

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

const (
	awayChain   = 9 // configs in which a shard of the group that is away moves on
	awayClients = 6
	awayBound   = 60 * time.Second // to be at the newest config again; the bar is 30 s
)

// TestAwayForManyConfigs takes a replica of groups that go on, and the whole of a
// group, away for 200 configs (60 in the short form) and lets them come back: all
// replicas serve at the newest, nothing is lost. The last configs hand a shard of
// the group that is away from one group to the next, so that none may leave one
// out. Where logs are short the replica learns of it by a copy, else by the log.
func TestAwayForManyConfigs(t *testing.T) {
	t.Parallel()
	short, err := harness.FailpointBinary()
	must(t, err)
	all := []absence{{"killed", short}, {"paused", ""}, {"killed", ""}, {"paused", short}}
	for _, k := range all[:form(1, len(all))] {
		t.Run(k.String(), func(t *testing.T) { k.try(t, firstSeed(t)) })
	}
}

// absence is how nodes are away: killed or paused, and with which build.
type absence struct{ how, bin string }

func (k absence) String() string {
	if k.bin == "" {
		return k.how + ", log"
	}
	return k.how + ", copy"
}

func (k absence) try(t *testing.T, seed uint64) {
	s := newSmall(t, k.bin, apart(2, 1, 3))
	gone := s.members[2:] // one of groups 1 and 3, all of group 2
	var had []ballast
	for gid := range 3 {
		b := s.homed(gid+1, seed, 1<<20)
		must(t, b.write(s.members))
		had = append(had, b)
	}
	went := s.applied(1)
	for _, m := range gone {
		must(t, k.take(m))
	}
	// Keys of a group that goes on: those of the other are answered by nobody.
	tag := s.homed(1, seed, 0, had[0].shard()).tag
	s.work("{"+tag+"}", awayClients, seed, s.members[:2]...)
	first, configs := s.newest(), form(60, 200)
	s.moves(configs-awayChain, ballast{tag: tag}.shard(), 3, 1)
	must(t, harness.Await(awayBound, func(ctx context.Context) error { return s.taken(ctx, 1, 3) }))
	if k.bin != "" {
		must(t, s.logsCut(s.members[2], had[0].tag, went))
	}
	s.moves(awayChain, had[1].shard(), 1, 3, 2)
	if last := s.newest(); last != first+uint64(configs) {
		t.Errorf("%d moves led from config %d to %d", configs, first, last)
	}
	back := time.Now()
	for _, m := range gone {
		must(t, k.giveBack(m))
	}
	must(t, harness.Await(awayBound, s.serving))
	must(t, harness.Await(awayBound, func(ctx context.Context) error { return s.caughtUp(ctx, first+uint64(configs)) }))
	s.note("all at config %d, %v after they were back", s.newest(), time.Since(back).Round(time.Millisecond))
	if k.bin != "" {
		must(t, s.awaitCopies(1))
	}
	happened := s.verdict()
	for i, b := range had {
		if err := b.there(s.members[i]); err != nil {
			t.Error(err)
		}
	}
	if copies := happened[told["snapshot installed"]]; copies > 0 && k.bin == "" {
		t.Errorf("%d snapshots were installed", copies)
	}
	learned, err := gone[0].view().Metric(t.Context(), copiedConfigs)
	must(t, err)
	if (learned > 0) != (k.bin != "") {
		t.Errorf("%.0f configs were learned by a snapshot only", learned)
	}
}

// take takes a node away.
func (k absence) take(m *member) error {
	if k.how == "paused" {
		m.paused.Store(true)
		return m.Pause()
	}
	return m.down()
}

// giveBack ends take.
func (k absence) giveBack(m *member) error {
	if k.how == "paused" {
		m.paused.Store(false)
		return m.Resume()
	}
	return m.up()
}

// moves has a shard moved so often, to one group after the other, by the first
// two nodes in turn.
func (s *small) moves(times, shard int, to ...int64) {
	s.t.Helper()
	for i := range times {
		id := fmt.Sprintf("%d-%d-%d", s.newest(), shard, i)
		must(s.t, harness.Await(awayBound, func(ctx context.Context) error {
			return s.move(ctx, s.members[i%2], shard, to[i%len(to)], id)
		}))
	}
}

// taken returns nil if groups have taken the newest config and have nothing on
// the move.
func (s *small) taken(ctx context.Context, groups ...uint32) error {
	st, err := s.status(ctx)
	if err != nil {
		return err
	}
	for _, g := range st.Groups {
		if !slices.Contains(groups, g.GID) {
			continue
		}
		if moving := g.States.Pulling + g.States.BePulling + g.States.GCing; g.ConfigNum != st.Config.Num || moving > 0 {
			return fmt.Errorf("group %d is at config %d of %d, with %d shards on the move", g.GID, g.ConfigNum, st.Config.Num, moving)
		}
	}
	return nil
}

// applied is the highest index that a replica of a group is known to have reached.
func (s *small) applied(gid uint32) (index uint64) {
	s.t.Helper()
	st, err := s.status(s.t.Context())
	must(s.t, err)
	for _, g := range st.Groups {
		for _, r := range g.Servers {
			if g.GID == gid {
				index = max(index, r.Applied)
			}
		}
	}
	return index
}

// newest is the number of the newest config.
func (s *small) newest() uint64 {
	s.t.Helper()
	var c api.Config
	must(s.t, harness.Await(10*time.Second, func(ctx context.Context) error {
		return s.members[0].view().Get(ctx, "/v1/config", &c)
	}))
	return c.Num
}

// move asks a node to move a shard, without a process for each. One request id
// acts once, however often it is sent.
func (s *small) move(ctx context.Context, m *member, shard int, to int64, id string) error {
	at := int64(shard)
	body, err := json.Marshal(api.ChangeRequest{Shard: &at, To: &to, RequestID: id})
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+m.view().HTTP+"/v1/groups/move", bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("moving shard %d to group %d through %s: %s", shard, to, m.Name, resp.Status)
	}
	return nil
}
