package redis

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/calltest"
	"shardkv/internal/txn"
	"shardkv/node/peers/peercall"
	"shardkv/node/redis/execute"
	"shardkv/node/router/coordinator"
)

// TestWays records how pipelines reach the Backend. testdata/ways explains the notation.
func TestWays(t *testing.T) {
	datadriven.RunTest(t, "testdata/ways", func(t *testing.T, d *datadriven.TestData) string {
		backend := wayBackend{fake: newFake(), remote: d.HasArg("remote"), calls: make(chan string, 1000)}
		s, _ := serveTracking(t, func(c *Config) {
			withWaiters(c)
			c.Backend = backend
			c.Redirect = d.HasArg("redirect")
			c.ShardOrder = !d.HasArg("ordered")
			c.Network = peercall.WithLoopback("leader", new(calltest.Network).Port("leader"))
			c.Peers = func() []string { return nil }
			c.ScriptTimeout = time.Hour // so that time cuts no chain short
		})
		defer s.Close()
		k := dial(t, s)
		defer k.Close()
		sendPipeline(k, "20* GET a") // A new connection asks for few values at a time.
		backend.takeCalls()
		var out strings.Builder
		for line := range strings.SplitSeq(d.Input, "\n") {
			failures := sendPipeline(k, line)
			fmt.Fprintf(&out, "%s\n    => %s\n", line, summarize(append(backend.takeCalls(), failures...)))
		}
		return out.String()
	})
}

var wayScripts = strings.NewReplacer(
	"WRITE", "EVAL return(redis.call('incr',KEYS[1])) 1",
	"LOOK", "EVAL_RO return(redis.call('get',KEYS[1])) 1",
	"LOCAL", "EVAL redis.call('ping')return(redis.call('incr',KEYS[1])) 1",
	"HEAVY", "EVAL return(redis.call('set',KEYS[1],('x'):rep(4e5))) 1",
	"LONG", strings.Repeat("x", 300<<10),
)

// sendPipeline sends a line of the scenario in one write, and returns the codes of the error replies.
func sendPipeline(k *client, line string) (failures []string) {
	var commands []string
	for part := range strings.SplitSeq(wayScripts.Replace(line), " | ") {
		times := 1
		if count, rest, ok := strings.Cut(part, "* "); ok {
			times, _ = strconv.Atoi(count)
			part = rest
		}
		commands = append(commands, slices.Repeat(strings.Split(part, "; "), times)...)
	}
	var request strings.Builder
	for _, command := range commands {
		request.WriteString(frame(strings.Fields(command)...))
	}
	k.send(request.String())
	for range commands {
		if reply := k.next(); strings.HasPrefix(reply, "-") {
			failures = append(failures, strings.Fields(reply)[0])
		}
	}
	return failures
}

// summarize joins events, and counts those that repeat.
func summarize(events []string) string {
	var parts []string
	times := 1
	for i, event := range events {
		switch {
		case i+1 < len(events) && events[i+1] == event:
			times++
		case times > 1:
			parts = append(parts, fmt.Sprintf("%d* %s", times, event))
			times = 1
		default:
			parts = append(parts, event)
		}
	}
	return strings.Join(parts, ", ")
}

// wayBackend records its calls. It stores nothing, and the names of the keys decide each outcome.
type wayBackend struct {
	*fake
	remote bool // another node leads the groups
	calls  chan string
}

func (b wayBackend) Conn() Conn {
	return &waySession{directSession: directSession{b.fake.Conn()}, backend: b}
}

func (b wayBackend) takeCalls() (calls []string) {
	for len(b.calls) > 0 {
		calls = append(calls, <-b.calls)
	}
	return calls
}

type waySession struct {
	directSession
	backend  wayBackend
	failed   error
	executed int // commands of the present transaction
}

var errGroupDown = kv.NewError(kv.Unavailable, "TRYAGAIN the group is down")

func (s *waySession) PipelineErr() error { return s.failed }
func (s *waySession) FailPipeline()      { s.failed = errGroupDown }
func (s *waySession) EndPipeline()       { s.failed = nil }

func (s *waySession) Watch(_ context.Context, keys []kv.Key, _ bool) ([]txn.Watch, error) {
	return make([]txn.Watch, len(keys)), nil
}

func (s *waySession) record(way string, commands int, err error) {
	call := fmt.Sprint(way, " ", commands)
	if err == txn.ErrInDoubt {
		call += " in doubt"
	} else if err != nil {
		call += " refused"
	}
	if err == txn.ErrInDoubt || err == errGroupDown {
		s.FailPipeline()
	}
	s.backend.calls <- call
}

func hasKey(keys []kv.Key, name string) bool { return slices.Contains(keys, kv.Key{Name: name}) }

func spansGroups(keys []kv.Key) bool {
	return hasKey(keys, "far") && slices.ContainsFunc(keys, func(key kv.Key) bool { return key.Name != "far" })
}

func (s *waySession) outcome(keys []kv.Key) error {
	switch {
	case s.failed != nil, hasKey(keys, "down"):
		return errGroupDown
	case hasKey(keys, "lost"):
		return txn.ErrInDoubt
	}
	return nil
}

func (s *waySession) Exec(cmd kv.Command) (kv.Reply, error) {
	s.executed++
	if full := hasKey(cmd.AllKeys(), "full"); full && cmd.IsWrite() {
		return kv.BulkReply([]byte("element")), nil
	} else if full {
		return kv.IntReply(1), nil
	}
	reply, _ := kv.Exec(s.backend.fake, cmd, 1)
	return reply, nil
}

func (s *waySession) execAll(cmds []kv.Command) (replies []kv.Reply, keys []kv.Key) {
	for _, cmd := range cmds {
		reply, _ := s.Exec(cmd)
		replies = append(replies, reply)
		keys = append(keys, cmd.AllKeys()...)
	}
	return replies, keys
}

func (s *waySession) Do(_ context.Context, cmds []kv.Command, _ execute.Options) []kv.Reply {
	replies, keys := s.execAll(cmds)
	if !slices.ContainsFunc(cmds, kv.Command.IsWrite) {
		s.record("reads", len(cmds), nil)
	} else if hasKey(keys, "down") {
		s.record("rounds", len(cmds), errGroupDown)
	} else {
		s.record("rounds", len(cmds), nil)
	}
	return replies
}

func (s *waySession) RunWide(_ context.Context, b coordinator.WideBatch, redirect bool) ([]kv.Reply, error) {
	replies, keys := s.execAll(b.Commands)
	err := s.outcome(keys)
	spans := b.Unlogged || b.MaySpan
	if s.failed != nil || spansGroups(keys) && !spans || hasKey(keys, "locked") || redirect && s.backend.remote {
		err = coordinator.ErrNotWide
	}
	way := "wide"
	if b.Unlogged {
		way = "spanning read"
	}
	s.record(way, len(b.Commands), err)
	return replies, err
}

func (s *waySession) Run(ctx context.Context, r coordinator.Request, _ bool) (kv.Reply, error) {
	s.executed = 0
	reply, err := r.Body(ctx, s)
	if err == nil {
		err = s.outcome(r.Keys)
	}
	if r.NoRetry && hasKey(r.Keys, "locked") {
		err = txn.ErrConflict
	}
	switch {
	case r.Receipt != nil:
		s.record("forwarded", s.executed, err)
	case r.NoRetry:
		s.record("chain", s.executed, err)
	default:
		s.record("transaction", s.executed, err)
	}
	return reply, err
}

func (s *waySession) Forwards(keys []kv.Key) bool {
	return s.backend.remote && s.failed == nil && !spansGroups(keys)
}

func (s *waySession) Forward(ctx context.Context, _ []kv.Key, ask coordinator.Forward) ([]byte, error) {
	return ask(ctx, "leader", txn.Receipt{})
}

func (s *waySession) ForwardConfined(ctx context.Context, _ []kv.Key, ask coordinator.Forward) ([]byte, error) {
	return ask(ctx, "leader", txn.Receipt{})
}

func (*waySession) SpansGroups([]kv.Key) bool { return false }
