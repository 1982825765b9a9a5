package router

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/peers/rpc"
	"shardkv/node/router/delivery"
	"shardkv/node/router/overload"
)

// If this fails, a leader that is merely slow does its work twice, and is taken for dead.
func TestSlowLeaderIsWaitedFor(t *testing.T) {
	for _, lines := range [][]string{{"INCR " + key(1, "k")}, {"INCR " + key(1, "k"), "INCR " + key(2, "k")}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake()
			f.replicas = []string{"n1", "n2"}
			f.fate = func(int, attempt) fate { return fate{delay: 4 * time.Second} }
			r := open(t, f, nil)
			defer end(t, r)
			expect(t, do(t, r.Conn(), lines...)[:1], "1")
			if len(f.calls()) != len(lines) || len(f.denied) > 0 {
				t.Errorf("%d calls; the table was told %q", len(f.calls()), f.denied)
			}
		})
	}
}

// If this fails, clients wait for a frozen leader whose successor this node has yet to look for.
func TestSilentLeaderIsGivenUp(t *testing.T) {
	for _, pollsFail := range []time.Duration{time.Second, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			f, begin := newFake(), time.Now()
			f.replicas, f.fate = []string{"n2"}, script(fate{err: errBroken, hang: true})
			r := open(t, f, nil)
			defer end(t, r)
			defer later(pollsFail-1, func() { f.change(func() { f.replicas = nil }) })()
			expect(t, do(t, r.Conn(), "INCR "+key(1, "k")), "1")
			if d := time.Since(begin); d != max(pollsFail, delivery.SilentAfter)+delivery.FirstPause || len(f.denied) != 1 {
				t.Errorf("after %v; the table was told %q", d, f.denied)
			}
		})
	}
}

func TestFullConnectionIsOverload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.replicas = []string{"n2"}
		f.fate = func(int, attempt) fate { return fate{err: fmt.Errorf("%w: %w", rpc.ErrRefused, transport.ErrFull)} }
		r := open(t, f, nil)
		defer end(t, r)
		expect(t, do(t, r.Conn(), "INCR "+key(1, "k")), "-TRYAGAIN group 2 is overloaded")
		if len(f.denied) > 0 {
			t.Errorf("the table was told %q", f.denied)
		}
	})
}

// busyLeader executes one read or one message of writes at a time, each in its cost.
type busyLeader struct {
	*fake
	turn chan struct{}
}

const busyCost = 100 * time.Millisecond

func (b busyLeader) work() {
	b.turn <- struct{}{}
	<-time.After(busyCost)
	<-b.turn
}

func (b busyLeader) Read(ctx context.Context, node string, gid shard.GID, reads []group.Read) ([]group.ReadReply, error) {
	b.work()
	return b.fake.Read(ctx, node, gid, reads[:1])
}

func (b busyLeader) Execute(ctx context.Context, node string, gid shard.GID, batches []machine.Batch) ([]machine.BatchReply, error) {
	b.work()
	return b.fake.Execute(ctx, node, gid, batches)
}

// If this fails, an overloaded leader works only for clients who give up before it is done.
func TestProgressUnderOverload(t *testing.T) {
	const clients, lasts = 200, time.Minute
	set := "SET " + key(1, "k") + " "
	queued := set + strings.Repeat("v", 250<<10) // waits in its lane, where its time runs out
	large := set + strings.Repeat("v", 600<<10)  // waits for its turn first, and has a message to itself
	for _, line := range []string{"GET " + key(1, "k"), queued, large} {
		synctest.Test(t, func(t *testing.T) {
			f, cmds := newFake(), commands(t, line)
			f.replicas = []string{"n2"}
			r := open(t, f, func(c *Config) {
				c.Sender, c.Lanes, c.Pending = busyLeader{f, make(chan struct{}, 1)}, DefaultLanes, pendingOf(1<<30)
			})
			defer r.Close()
			var wg sync.WaitGroup
			var served, overloaded, other atomic.Int64
			stop := time.Now().Add(lasts)
			for i := range clients {
				wg.Go(func() {
					<-time.After(DefaultTimeout * time.Duration(i) / clients)
					for c := r.Conn(); time.Now().Before(stop); {
						got := text(c.Do(t.Context(), cmds, Options{})[0])
						draining := time.Now().After(stop)
						switch {
						case got == "-TRYAGAIN group 2 is overloaded":
							overloaded.Add(1)
						case draining && strings.HasPrefix(got, "-TIMEOUT"):
							// An idle queue sends a write however little time it has left; see SendQueue.Cutoff.
						case got[0] == '-':
							other.Add(1)
						case !draining:
							served.Add(1)
						}
					}
				})
			}
			wg.Wait()
			if messages := int64(lasts / busyCost); served.Load() < messages*9/10 || other.Load() > overloaded.Load()/20 {
				t.Errorf("%.3s of %d bytes: %d served in the time of %d messages, %d overloaded, %d other errors",
					line, len(line), served.Load(), messages, overloaded.Load(), other.Load())
			}
		})
	}
}

// If this fails, one hang-up makes every later connection wait before it is parsed, since each of them counts as another.
func TestWaitInACrowdIsNoHangUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), nil)
		defer end(t, r)
		var held, impatient, behind overload.Ticket
		for _, ticket := range []*overload.Ticket{&held, &impatient, &behind} {
			ticket.Add(2, overload.Writes, 2000)
		}
		gates := r.Gates()
		gates.TryEnter(&held)
		defer gates.Time(2, overload.Writes, time.Time{}).End(false) // The limit stays until this ends.
		gates.NoteWait(2, overload.Writes, time.Second)
		left, hangUp := context.WithCancel(t.Context())
		hangUp()
		impatient.SetCaller(left)
		gates.Enter(left, &impatient)
		impatient.Leave()
		defer later(0, func() {
			gates.Enter(t.Context(), &behind)
			behind.Leave()
		})()
		<-time.After(time.Second)

		c := r.Conn()
		if !c.JoinCrowd() {
			t.Fatal("a new connection does not wait")
		}
		time.AfterFunc(time.Second, held.Leave)
		waiting, stop := context.WithCancel(t.Context())
		c.AwaitCrowd(waiting)
		stop()
		expect(t, do(t, c, "SET "+key(1, "k")+" v"), "OK")
		<-time.After(time.Minute - time.Second)
		if warnings := gates.Warnings("a"); warnings != nil {
			t.Errorf("a minute after the only hang-up: %q", warnings)
		}
	})
}
