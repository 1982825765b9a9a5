package blocking

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
)

// missPause spaces the attempts of a client that keeps finding nothing, as when a deposed
// leader wakes it from stale data.
const missPause = 5 * time.Millisecond

// recordPoll is how often a waiting command reads its idempotency record. Nobody wakes it when
// another copy of it pops.
const recordPoll = 2 * time.Second

var timedOut = kv.Reply{Kind: kv.NilArray}

// Request is a blocking command of a client.
type Request struct {
	Command kv.Command
	// Idle says that there is probably nothing to pop. A read then checks first, so that
	// workers that poll an empty queue write nothing to the log.
	Idle bool
	// Yield lets the clients that already wait pop first.
	Yield bool
	Exec  Exec
	// Blocked is called once, when the client begins to wait for data or for the end of an outage.
	Blocked func()
}

// Do runs a command until it has a reply. When its timeout passes or ctx ends, the reply
// is a NilArray. An attempt in progress is always awaited, so that reply proves that
// nothing was taken.
func (ws *Waiters) Do(ctx context.Context, r Request) kv.Reply {
	c, connected := &call{Request: r, arrival: ws.arrive(len(r.Command.Args)), ws: ws}, ctx
	if ms, _ := r.Command.Timeout(); ms > 0 && ms < int64(math.MaxInt64/time.Millisecond) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(ms)*time.Millisecond)
		defer cancel()
	}
	blocked := sync.OnceFunc(r.Blocked)
	reply := c.firstAttempt(connected)
	for Retryable(reply) {
		blocked() // An outage may last as long as an empty queue.
		if !wake.Sleep(ctx, retryPause) {
			break
		}
		reply = c.firstAttempt(connected)
	}
	if Retryable(reply) && connected.Err() != nil {
		return timedOut
	}
	if !empty(reply) {
		return reply
	}
	w := ws.add(c.conds, c.arrival, condition.Takes(r.Command))
	if w == nil {
		return kv.ErrorReply(fmt.Sprintf("OOM the clients of a node may wait for %d keys, or %d with so many in one command: use fewer keys or more nodes, or raise memory.total",
			ws.maxKeys, ws.maxWideKeys()))
	}
	blocked()
	reply = c.await(ctx, w)
	ws.remove(w)
	if empty(reply) {
		return c.lastAttempt(connected)
	}
	return reply
}

// await runs the command whenever its client is woken, until it has a reply or ctx ends.
func (c *call) await(ctx context.Context, w *waiter) kv.Reply {
	for pause := time.Duration(0); ; pause = missPause {
		if reply, replayed := c.sleep(ctx, w); replayed {
			return reply
		}
		if ctx.Err() != nil {
			return timedOut
		}
		if reply := c.attempt(); !empty(reply) && !Retryable(reply) {
			return reply
		}
		wake.Sleep(ctx, pause)
		c.ws.rearm(w)
	}
}

// sleep returns when the client is woken or ctx ends, or with the reply that another copy of the command has stored.
func (c *call) sleep(ctx context.Context, w *waiter) (reply kv.Reply, replayed bool) {
	once := c.Command.Once
	for {
		var poll <-chan time.Time
		if once != nil && len(w.woken) == 0 {
			if reply, replayed = once.Replay(c.Exec(once.Load())[0]); replayed {
				return reply, true
			}
			poll = time.After(recordPoll)
		}
		select {
		case <-poll:
		case <-w.woken:
			return kv.Reply{}, false
		case <-ctx.Done():
			return kv.Reply{}, false
		}
	}
}

func empty(p kv.Reply) bool { return p.Kind == kv.Nil || p.Kind == kv.NilArray }

// Retryable says whether Do goes on after this error, which means that nothing was executed.
func Retryable(p kv.Reply) bool { return p.Code().Retryable() }

// resolveLastIDs replaces each $ of XREAD with its stream's last ID, or returns an error.
func (r *Request) resolveLastIDs() kv.Reply {
	r.Command.Args = slices.Clone(r.Command.Args)
	keys := r.Command.Keys()
	ids := r.Command.Args[len(r.Command.Args)-len(keys):]
	for i, key := range keys {
		if string(ids[i]) != "$" {
			continue
		}
		info := r.read("xinfo", []byte("stream"), key)
		if info.Kind == kv.Error && info.Code() != kv.NoKey {
			return info
		}
		ids[i] = []byte("0-0")
		for field := range slices.Chunk(info.Items, 2) {
			if string(field[0].Data) == "last-generated-id" {
				ids[i] = bytes.Clone(field[1].Data)
			}
		}
	}
	return kv.Reply{}
}

func (r *Request) read(name string, args ...[]byte) kv.Reply {
	cmd, err := kv.Parse(append([][]byte{[]byte(name)}, args...))
	if err != nil {
		return kv.ErrorReply(err.Error())
	}
	cmd.DB = r.Command.DB
	return r.Exec(cmd)[0]
}
