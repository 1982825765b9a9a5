package blocking

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/wake"
)

// missPause spaces the attempts of a client that keeps finding nothing, as when a deposed
// leader wakes it from stale data.
const missPause = 5 * time.Millisecond

var timedOut = kv.Reply{Kind: kv.NilArray}

// Request is a blocking command of a client.
type Request struct {
	Command kv.Command
	// Idle says that there is probably nothing to pop. A read then checks first, so that
	// workers that poll an empty queue write nothing to the log.
	Idle bool
	// Yield lets the clients that already wait pop first. It needs cluster version 3.
	Yield bool
	// Exec runs a command without waiting for data.
	Exec func(kv.Command) kv.Reply
	// Blocked is called once, when the client begins to wait for data or for the end of an outage.
	Blocked func()
}

// Do runs a command until it has a reply. When its timeout passes or ctx ends, the reply
// is a NilArray. An attempt in progress is always awaited, so that reply proves that
// nothing was taken.
func (ws *Waiters) Do(ctx context.Context, r Request) kv.Reply {
	since, connected := time.Now(), ctx
	if ms, _ := r.Command.Timeout(); ms > 0 && ms < int64(math.MaxInt64/time.Millisecond) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(ms)*time.Millisecond)
		defer cancel()
	}
	blocked := sync.OnceFunc(r.Blocked)
	reply := ws.firstAttempt(connected, &r)
	for Retryable(reply) {
		blocked() // An outage may last as long as an empty queue.
		if !wake.Sleep(ctx, retryPause) {
			break
		}
		reply = ws.firstAttempt(connected, &r)
	}
	if Retryable(reply) && connected.Err() != nil {
		return timedOut
	}
	if !empty(reply) {
		return reply
	}
	w := ws.add(condition.Of(r.Command), since)
	if w == nil {
		return kv.ErrorReply(fmt.Sprintf("OOM the clients of a node may wait for %d keys, or %d with so many in one command: use fewer keys or more nodes", MaxKeys, maxWideKeys))
	}
	defer ws.remove(w)
	blocked()
	for pause := time.Duration(0); ; pause = missPause {
		select {
		case <-ctx.Done():
		case <-w.woken:
		}
		if ctx.Err() != nil {
			return timedOut
		}
		if reply := r.Exec(r.Command); !empty(reply) && !Retryable(reply) {
			return reply
		}
		wake.Sleep(ctx, pause)
		ws.rearm(w)
	}
}

func empty(p kv.Reply) bool { return p.Kind == kv.Nil || p.Kind == kv.NilArray }

// Retryable says whether Do goes on after this error, which means that nothing was executed.
func Retryable(p kv.Reply) bool { return p.Code().Retryable() }

// firstAttempt is not cut short by the command's timeout, or a short one would overtake.
func (ws *Waiters) firstAttempt(ctx context.Context, r *Request) kv.Reply {
	if r.Command.Name() == "xread" { // takes nothing from others
		if reply := r.resolveLastIDs(); reply.Kind == kv.Error {
			return reply
		}
		return r.Exec(r.Command)
	}
	conds, pops, idle := condition.Of(r.Command), r.Command.Name() != "xreadgroup", r.Idle
	for round := 0; r.Yield && round < yieldRounds; round++ {
		contested := ws.yield(ctx, conds)
		if ctx.Err() != nil {
			return timedOut
		} else if len(contested) == 0 || !pops {
			break
		}
		reply := r.read("exists", contested...)
		if Retryable(reply) {
			return reply
		} else if reply.Kind == kv.Int && reply.Int > 0 { // it has just arrived, for those who wait
			continue
		} else if reply.Kind == kv.Int && len(contested) == len(conds) {
			return kv.Reply{}
		}
		idle = true
		break
	}
	if idle && pops {
		var keys [][]byte
		for _, c := range conds {
			keys = append(keys, []byte(c.Key.Name))
		}
		if reply := r.read("exists", keys...); Retryable(reply) {
			return reply
		} else if reply.Kind == kv.Int && reply.Int == 0 {
			return kv.Reply{}
		}
	}
	return r.Exec(r.Command)
}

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
	return r.Exec(cmd)
}
