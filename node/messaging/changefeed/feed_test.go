package changefeed

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/changes"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/calltest"
)

// rig is a group with one shard on the nodes a and b, and a listener at a third node.
type rig struct {
	*Feed
	t   *testing.T
	net calltest.Network
	sub *Subscription

	mu       sync.Mutex
	leader   string
	deposed  bool // it answers, but confirms nothing
	ring     *changes.Ring
	index    uint64
	heard    string
	grown    wake.Signal
	rerouted wake.Signal
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, leader: "a", ring: changes.NewRing(0, changes.RingBytes)}
	for _, node := range []string{"a", "b", "listener"} {
		r.Feed = New(Config{Shards: 1, Net: r.net.Port(node), Routes: r, Serve: r.serve})
	}
	r.sub = r.Listen(r)
	go r.Run(t.Context())
	return r
}

func (r *rig) locked(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

func (r *rig) Config() shard.Config     { return shard.Config{Groups: map[shard.GID]shard.Group{1: {}}} }
func (r *rig) Donors() []shard.GID      { return nil }
func (r *rig) Changed() <-chan struct{} { return r.rerouted.Next() }
func (r *rig) Gap()                     { r.locked(func() { r.heard += "!" }) }
func (r *rig) Late()                    { r.locked(func() { r.heard += "?" }) }

func (r *rig) Leader(shard.GID) (node, _ string) {
	r.locked(func() { node = r.leader })
	return node, ""
}

func (r *rig) Changes(records []changes.Record) {
	for _, rec := range records {
		r.locked(func() { r.heard += string(rec.Key) })
	}
}

func (r *rig) serve(ctx context.Context, req changes.Request) (a changes.Answer, err error) {
	next := r.grown.Next()
	r.locked(func() {
		end := changes.Cursor{Epoch: 1, Index: r.index}
		if a = r.ring.Window().Answer(req, end, changes.AnswerBytes); req.Start {
			a = changes.Answer{Next: end, Shards: []changes.Holding{{Serves: true, Num: 1}}}
		}
		if r.deposed && req.Confirm {
			err = errors.New("not the leader")
		}
	})
	if err == nil && req.Wait && !req.Start && len(a.Records) == 0 {
		select {
		case <-next:
		case <-ctx.Done():
		case <-time.After(500 * time.Millisecond):
		}
	}
	return a, err
}

func (r *rig) write(kind changes.Kind, key string) {
	r.locked(func() {
		r.index++
		r.ring.Add(changes.Record{Kind: kind, Key: []byte(key)})
		r.ring.EndEntry(r.index)
	})
	r.grown.Wake()
}

func (r *rig) listen(filter changes.Filter) {
	r.sub.Select(filter)
	r.sub.Wait(r.t.Context())
}

// expect takes what was heard within some time, with ! for a gap and ? for a delay.
func (r *rig) expect(within time.Duration, heard string, covered bool) {
	r.t.Helper()
	wake.Sleep(r.t.Context(), within)
	r.locked(func() {
		r.t.Helper()
		if r.heard != heard || r.Covers(nil) != covered {
			r.t.Errorf("heard %q, covered %v; want %q, %v", r.heard, r.Covers(nil), heard, covered)
		}
		r.heard = ""
	})
}

const soon = 10 * time.Millisecond

func TestPollsOnlyWhatIsSelected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.write(changes.Changed, "early")
		r.listen(changes.Filter{Keys: true})
		r.write(changes.Changed, "a")
		r.expect(soon, "a", true)

		r.write(changes.Event, "early")
		r.listen(changes.Filter{Events: [2]uint64{1}})
		r.write(changes.Changed, "unselected")
		r.write(changes.Event, "b")
		r.expect(time.Minute, "b", true)

		r.listen(changes.Filter{})
		r.expect(soon, "", false)
		calls := r.net.Calls.Load()
		if r.expect(time.Minute, "", false); r.net.Calls.Load() != calls {
			t.Error("it polls without a listener")
		}
	})
}

func TestNewLeaderContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.listen(changes.Filter{Keys: true})
		r.net.Isolate("a", calltest.Hang)
		r.expect(time.Second, "", true)
		r.write(changes.Changed, "a")
		r.locked(func() { r.leader = "b" })
		r.rerouted.Wake()
		r.expect(soon, "a", true)
		r.expect(time.Minute, "", true)
	})
}

// If this fails, a stall or a slow election loses events, or disconnects their subscribers.
func TestOverdueGroupContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.listen(changes.Filter{Keys: true})
		r.net.Isolate("a", calltest.Hang)
		r.expect(time.Second, "", true)
		r.write(changes.Changed, "a")
		r.listen(changes.Filter{Keys: true, Events: [2]uint64{1}})
		r.write(changes.Event, "b")
		r.expect(4*time.Second, "?", false)
		r.net.Inject(nil)
		r.expect(callTimeout+time.Second, "ab", true)
		r.expect(time.Minute, "", true)
	})
}

func TestUnconfirmedLeaderIsGivenUp(t *testing.T) {
	for name, fault := range map[string]func(r *rig, on bool){
		"deposed": func(r *rig, on bool) { r.locked(func() { r.deposed = on }) },
		"silent":  func(r *rig, on bool) { r.net.Isolate("a", map[bool]calltest.Fault{true: calltest.Hang}[on]) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				fault(r, true)
				r.listen(changes.Filter{Keys: true})
				r.expect(soon, "?", false)
				fault(r, false)
				r.expect(callTimeout+retryPause, "!", true)
				fault(r, true)
				r.expect(overdueAfter+soon, "?", false)
				r.expect(giveUpAfter-overdueAfter+callTimeout, "!", false)
				r.expect(time.Minute, "", false)
			})
		})
	}
}
