package blocking

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
	"shardkv/internal/kv/condition"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/calltest"
)

var nodes = []string{"a", "b", "c"}

// world is a cluster with one shard, in fake time. Only the leader sees writes.
type world struct {
	t          *testing.T
	net        calltest.Network
	waiters    map[string]*Waiters
	registries map[string]*Registry
	changed    wake.Signal

	mu                   sync.Mutex
	data                 *kv.Overlay
	leader               string    // of every group
	owner, server        shard.GID // they differ during a move
	failure              string    // of the attempts of waiters
	commit               time.Duration
	stale                bool // the registries see no data
	logged               int  // attempts that write a log entry
	wideReads            int  // reads of several keys
	popping, mostPopping int  // writes in flight
}

type noKeys struct{}

func (noKeys) Get(uint8, []byte) (kv.Value, bool)                                 { return kv.Value{}, false }
func (noKeys) Element(uint8, []byte, kv.Value, []byte) ([]byte, bool)             { return nil, false }
func (noKeys) Elements(uint8, []byte, kv.Value, kv.Range, func(_, _ []byte) bool) {}

func simulate(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{
			t: t, waiters: map[string]*Waiters{}, registries: map[string]*Registry{},
			data: kv.NewOverlay(noKeys{}), leader: "a", owner: 1, server: 1, commit: 2 * time.Millisecond,
		}
		for _, node := range nodes {
			w.registries[node] = NewRegistry(w.net.Port(node), w.evaluator(node))
			w.waiters[node] = NewWaiters(t.Context(), w.net.Port(node), w, maxKeys)
			go w.registries[node].Run(t.Context())
			go w.waiters[node].Run()
		}
		test(w)
	})
}

func (w *world) Changed() <-chan struct{} { return w.changed.Next() }

func (w *world) Config() shard.Config {
	w.mu.Lock()
	defer w.mu.Unlock()
	return shard.Config{Owners: []shard.GID{w.owner}}
}

func (w *world) Leader(shard.GID) (node, client string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.leader, ""
}

func (w *world) evaluator(node string) Evaluator {
	return func(gid shard.GID, c condition.Condition) (int, shard.GID, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if node != w.leader || w.stale {
			return 0, 0, nil
		} else if gid != w.server {
			return 0, w.server, nil
		}
		return c.Available(w.data, time.Now().UnixMilli()), 0, nil
	}
}

func (w *world) change(edit func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	edit()
	w.registries[w.leader].Signal(w.server, nil, true)
	w.changed.Wake()
}

func (w *world) parse(line string) kv.Command {
	cmd, err := kv.Parse(bytes.Fields([]byte(line)))
	if err != nil {
		w.t.Fatal(err)
	}
	return cmd
}

func (w *world) do(line string) kv.Reply { return w.exec(w.parse(line)) }

func (w *world) exec(cmd kv.Command) kv.Reply {
	w.mu.Lock()
	defer w.mu.Unlock()
	reply, writes := kv.Exec(w.data, cmd, time.Now().UnixMilli())
	w.data.Apply(writes)
	for _, write := range writes {
		w.registries[w.leader].Signal(w.server, []uint64{kv.Hash48(write.Key)}, false)
	}
	return reply
}

func (w *world) attempt(cmds ...kv.Command) (replies []kv.Reply) {
	writes := 0
	w.mu.Lock()
	failure, commit := w.failure, w.commit
	for _, cmd := range cmds {
		if cmd.IsWrite() {
			writes++
		} else if len(cmd.Keys()) > 1 {
			w.wideReads++
		}
	}
	w.logged += writes
	w.popping += writes
	w.mostPopping = max(w.mostPopping, w.popping)
	w.mu.Unlock()
	<-time.After(commit)
	for _, cmd := range cmds {
		if failure != "" {
			replies = append(replies, kv.ErrorReply(failure))
		} else {
			replies = append(replies, w.exec(cmd))
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.popping -= writes
	return replies
}

// count reads one of the counters.
func (w *world) count(counter *int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return *counter
}

type client struct {
	reply      chan kv.Reply
	disconnect context.CancelFunc
}

func (w *world) block(node, line string) client {
	ctx, cancel := context.WithCancel(w.t.Context())
	c, r := client{make(chan kv.Reply, 1), cancel}, Request{Command: w.parse(line), Idle: true, Yield: true, Exec: w.attempt, Blocked: func() {}}
	go func() { c.reply <- w.waiters[node].Do(ctx, r) }()
	<-time.After(10 * time.Millisecond)
	return c
}

// expect checks the last string in a client's reply.
func (w *world) expect(c client, within time.Duration, want string) {
	w.t.Helper()
	select {
	case p := <-c.reply:
		for len(p.Items) > 0 {
			p = p.Items[len(p.Items)-1]
		}
		if string(p.Data) != want {
			w.t.Errorf("got %q, want %q", p.Data, want)
		}
	case <-time.After(within):
		w.t.Errorf("no reply within %v, want %q", within, want)
	}
}

func (w *world) expectLogged(want int) {
	w.t.Helper()
	<-time.After(time.Minute)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.logged != want {
		w.t.Errorf("waiters wrote %d log entries, want %d", w.logged, want)
	}
}
