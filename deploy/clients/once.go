// Package once makes the writes of a go-redis client take effect once, and retries them through a failover.
//
// Copy this file into your program. It needs Go 1.27, go-redis 9.24 and shardkv's cluster version 8.
//
//	client := once.Enable(redis.NewFailoverClient(options))
//
// The client then sends its commands, pipelines, transactions and scripts behind the prefix ONCE. It
// repeats them after a lost connection, its own timeout, -TIMEOUT, -TRYAGAIN, -CLUSTERDOWN or -READONLY,
// in place of MaxRetries. If a failure ends a Watch before its transaction has run, the program gets
// [redis.TxFailedErr], as for a conflict. For plain Redis, set ONCE_OFF=1 in the environment.
//
// What it cannot cover:
//
//   - A command gets [ErrUnknown] if it still fails a minute after it was first sent, or if it is a PUBLISH or a flush
//     outside a transaction and fails once it is sent. The outcome is also unknown if its context ends.
//     A blocking command's wait counts, so give it a timeout of a few seconds and send it in a loop.
//   - A repeated write whose reply exceeded 64 KiB gets ONCELONG. It has run, but its reply is lost.
//   - A pipeline is repeated from its first failed command. Later writes that have already run stay
//     ahead of that one, and a repeated read may see them.
//   - A [redis.Conn], and a plain pipeline of a [redis.Tx], fail with their connection. go-redis also
//     closes that if EXEC gets -TIMEOUT, -TRYAGAIN or -CLUSTERDOWN.
//   - Only the first transaction of a Tx is covered in full. If a failure keeps a later one from running,
//     that one gets [ErrNotRun], since TxFailedErr would make the program repeat the first.
//     A Conn or a client from WithTimeout gets these two errors too, since a hook cannot tell it from a Tx.
//   - Once a Tx has lost its connection, its commands use the pool for pipelines. So do not turn that
//     pool off, and let a blocking command of a Tx wait less than ReadTimeout.
//   - Reads bypass the client-side cache.
//   - It refuses a pipeline or transaction with SELECT, AUTH, HELLO or RESET.
//   - It refuses FullDuplex. If that is not in the client's options, each command runs and then gets the error.
//   - It does not cover ClusterClient, Ring, CLIENT, or SELECT or MULTI sent as single commands.
package once

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	firstPause   = 50 * time.Millisecond
	longestPause = time.Second
	prefixWords  = 3        // ONCE, the id and the number
	maxKeyBytes  = 32 << 10 // A script may list something longer as a key, but the nodes take it for data.
)

var (
	// Limit is how long after its first sending a command may be repeated. It must be well below the nodes' client.once_window.
	Limit = time.Minute
	// ErrUnknown says that a command has run once or not at all.
	ErrUnknown = errors.New("once: the outcome is unknown")
	// ErrNotRun says that a failure has kept a transaction from running, and that it never will.
	ErrNotRun = errors.New("once: the connection failed, and the transaction has not run")

	errFullDuplex = errors.New("once: FullDuplex sends commands before they get their prefix: turn it off")
)

// Enable adds a hook to client and returns client. Call it before the client is used, and after
// any other AddHook: a later one makes transactions behave as on a client from WithTimeout.
func Enable(client *redis.Client) *redis.Client {
	if os.Getenv("ONCE_OFF") == "1" {
		return client
	}
	if auto := client.Options().AutoPipelineOptions; auto != nil && auto.FullDuplex {
		panic(errFullDuplex)
	}
	client.Options().MaxRetries = 0 // go-redis would repeat any command, however late.
	h := &hook{client: client}
	client.AddHook(h)
	h.added.Store(true)
	return client
}

// hook is applied to its client by AddHook, and then again to each Tx or Conn of that client.
type hook struct {
	client *redis.Client
	added  atomic.Bool
}

func (h *hook) DialHook(next redis.DialHook) redis.DialHook { return next }

func (h *hook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	var watching atomic.Bool
	return func(ctx context.Context, cmd redis.Cmder) error {
		switch cmd.Name() {
		case "watch":
			watching.Store(true)
		case "select", "auth":
			watching.Store(false) // Another connection would have another database or user.
		}
		if isHandshake(cmd) {
			return next(ctx, cmd)
		}
		prefix := takePrefix()
		defer release(prefix)
		covered := cover(prefix, cmd)
		err := retry(ctx, []redis.Cmder{covered}, func(ctx context.Context) error { return next(ctx, covered) })
		if !covered.sent && (err == nil || errors.Is(err, redis.Nil)) { // The reply is to the bare command.
			return errFullDuplex
		}
		if !watching.Load() || !isBroken(err) {
			return err
		}
		// A Tx has lost its connection and its watches, so a later transaction fails by itself. TxFailedErr
		// for any other command would make the program repeat that, or an earlier transaction, which may have run.
		switch cmd.Name() {
		case "watch":
			return redis.TxFailedErr
		case "unwatch":
			return nil
		}
		return h.do(ctx, covered)
	}
}

func (h *hook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	mayWatch := h.added.Load()
	var hasRun atomic.Bool
	return func(ctx context.Context, cmds []redis.Cmder) error {
		if !slices.ContainsFunc(cmds, func(cmd redis.Cmder) bool { return !isHandshake(cmd) }) {
			return next(ctx, cmds)
		}
		if i := slices.IndexFunc(cmds, isStateful); i >= 0 {
			err := fmt.Errorf("once: a pipeline with %s cannot be repeated: use another client", strings.ToUpper(nameOf(cmds[i])))
			setErrors(cmds, err)
			return err
		}
		if cmds[0].Name() != "multi" || cmds[len(cmds)-1].Name() != "exec" {
			return pipeline(ctx, next, cmds)
		}
		err := h.transaction(ctx, next, cmds, mayWatch, hasRun.Load())
		hasRun.CompareAndSwap(false, !errors.Is(err, redis.TxFailedErr))
		return err
	}
}

func pipeline(ctx context.Context, next redis.ProcessPipelineHook, cmds []redis.Cmder) error {
	rest := make([]redis.Cmder, len(cmds))
	for i, cmd := range cmds {
		prefix := takePrefix()
		defer release(prefix)
		rest[i] = cover(prefix, cmd)
	}
	err := retry(ctx, cmds, func(ctx context.Context) error {
		_ = next(ctx, rest) // The commands have the errors.
		first := slices.IndexFunc(rest, func(cmd redis.Cmder) bool { return isTransient(cmd.Err()) })
		if first < 0 {
			return nil
		}
		failure := rest[first].Err()
		if rest = slices.DeleteFunc(rest[first:], isSpent); len(rest) == 0 {
			return nil
		}
		return failure
	})
	for _, cmd := range cmds {
		cmd.SetErr(explain(cmd.Err()))
		err = cmp.Or(err, cmd.Err())
	}
	return err
}

// transaction runs the commands from MULTI to EXEC. hasRun says that an earlier transaction may have taken effect.
func (h *hook) transaction(ctx context.Context, next redis.ProcessPipelineHook, cmds []redis.Cmder, mayWatch, hasRun bool) error {
	prefix := takePrefix()
	defer release(prefix)
	for _, cmd := range cmds {
		if len(wordsOf(cmd)) < len(cmd.Args()) { // The command has a prefix of its own.
			prefix = cmd.Args()[:prefixWords]
		}
	}
	exec := len(cmds) - 1
	covered := append(slices.Clone(cmds[:exec]), cover(prefix, cmds[exec]))
	if !mayWatch {
		return retry(ctx, cmds, func(ctx context.Context) error {
			setErrors(cmds, nil) // go-redis would keep those of the last attempt.
			return next(ctx, covered)
		})
	}
	deadline := newDeadline()
	inTime, stop := context.WithDeadline(ctx, deadline)
	defer stop()
	err := next(ctx, covered)
	if !isTransient(err) && !isBroken(err) {
		return explain(err)
	}

	// The watches are gone, so the transaction may be repeated only to get its stored reply.
	queued := cmds[1:exec]
	err = h.cancel(inTime, prefix, queued)
	if time.Now().After(deadline) {
		err = context.DeadlineExceeded // A late script may have missed the transaction's record.
	}
	switch {
	case redis.HasErrorPrefix(err, "ONCE "):
		repeat := h.client.TxPipeline()
		for _, cmd := range queued {
			_ = repeat.Process(ctx, cover(prefix, cmd)) // This only queues the command.
		}
		_, err = repeat.Exec(ctx)
		return err
	case err != nil:
		err = fmt.Errorf("%w: %w", ErrUnknown, err)
	case hasRun:
		err = ErrNotRun
	default:
		err = redis.TxFailedErr
	}
	setErrors(cmds, err)
	return err
}

// cancel makes sure that a transaction never runs, or returns the error ONCE if it already has.
// An empty script takes the transaction's number, in the shard of its first key.
func (h *hook) cancel(ctx context.Context, prefix []any, queued []redis.Cmder) error {
	keys := []any{0} // how many, and their names
	for _, cmd := range queued {
		if nameOf(cmd) == "spublish" {
			continue // GETKEYS would name its channel.
		}
		found := redis.NewStringSliceCmd(ctx, append([]any{"command", "getkeys"}, cmd.Args()...)...)
		err := h.do(ctx, found)
		keyless := redis.HasErrorPrefix(err, "The command has no key") || redis.HasErrorPrefix(err, "Invalid arguments")
		if err != nil && !keyless {
			return err
		}
		if i := slices.IndexFunc(found.Val(), func(key string) bool { return len(key) <= maxKeyBytes }); i >= 0 {
			keys = []any{1, found.Val()[i]}
			break
		}
	}
	return h.do(ctx, redis.NewCmd(ctx, slices.Concat(prefix, []any{"eval", "return 0"}, keys)...))
}

// do sends a command as a pipeline. Those have a pool of their own, while each connection of the
// main pool may be held by a Tx that waits for this command.
func (h *hook) do(ctx context.Context, cmd redis.Cmder) error {
	_, err := h.client.Pipelined(ctx, func(pipe redis.Pipeliner) error { return pipe.Process(ctx, cmd) })
	return err
}

func setErrors(cmds []redis.Cmder, err error) {
	for _, cmd := range cmds {
		cmd.SetErr(err)
	}
}

// retry repeats an attempt to send cmds until Limit has passed. Later their records may be gone.
func retry(ctx context.Context, cmds []redis.Cmder, attempt func(context.Context) error) error {
	deadline := newDeadline()
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		err := attempt(ctx)
		if errors.Is(err, redis.ErrClosed) && isClosed(attempt) {
			return err
		}
		if !isTransient(err) {
			return explain(err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
		if time.Now().After(deadline) || slices.ContainsFunc(cmds, redis.Cmder.NoRetry) || isSpent(cmds[0]) {
			return explain(err)
		}
	}
}

// newDeadline goes by the wall clock, since the monotonic one stops while the host is suspended.
func newDeadline() time.Time { return time.Now().Round(0).Add(Limit) }

// explain returns what the program gets for the error of a last attempt.
func explain(err error) error {
	switch {
	case isTransient(err):
		return fmt.Errorf("%w: %w", ErrUnknown, err)
	case redis.HasErrorPrefix(err, "unknown command 'once'"):
		return errors.New("once: this server is not shardkv: set ONCE_OFF=1 in the environment")
	}
	return err
}

// isClosed says whether ErrClosed is about the client, and not about a new connection or a sentinel's
// client. Only a closed client gives that error before it looks at the context.
func isClosed(attempt func(context.Context) error) bool {
	ended, end := context.WithCancel(context.Background())
	end()
	return errors.Is(attempt(ended), redis.ErrClosed)
}

func isTransient(err error) bool {
	if err == nil || isBroken(err) {
		return false
	}
	_, isNetwork := errors.AsType[net.Error](err)
	causes := []error{io.EOF, io.ErrUnexpectedEOF, redis.ErrClosed, redis.ErrPoolTimeout}
	texts := []string{"TIMEOUT ", "TRYAGAIN ", "CLUSTERDOWN ", "READONLY ", "LOADING ", "ERR max number of clients", "redis: all sentinels"}
	return isNetwork ||
		slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) }) ||
		slices.ContainsFunc(texts, func(text string) bool { return strings.HasPrefix(err.Error(), text) })
}

// isBroken says whether a Tx or Conn has lost its connection. The error's type is not exported.
func isBroken(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "redis: Conn is in a bad state")
}

// isHandshake says whether go-redis may send the command to set up a connection, where it cannot be repeated.
func isHandshake(cmd redis.Cmder) bool {
	return slices.Contains([]string{"hello", "auth", "select", "readonly", "client"}, cmd.Name())
}

// isStateful says whether a repeat after the command would have another database or user.
func isStateful(cmd redis.Cmder) bool {
	return slices.Contains([]string{"select", "auth", "hello", "reset"}, nameOf(cmd))
}

// prefixed is a command with other arguments. The command inside still gets the reply.
type prefixed struct {
	redis.Cmder
	args []any
	sent bool
}

func (p *prefixed) Name() string { return "once" }

// Args is called by go-redis when it writes the command.
func (p *prefixed) Args() []any {
	p.sent = true
	return p.args
}

// isSpent says whether a command has been sent that ONCE would not keep from running again.
func isSpent(cmd redis.Cmder) bool {
	p, ok := cmd.(*prefixed)
	return ok && p.sent && slices.Contains([]string{"publish", "spublish", "flushdb", "flushall"}, nameOf(p))
}

// cover puts the prefix before a command. If that has a prefix already, the nodes go by that one.
func cover(prefix []any, cmd redis.Cmder) *prefixed {
	return &prefixed{Cmder: cmd, args: slices.Concat(prefix, cmd.Args())}
}

// wordsOf returns the arguments of a command behind its prefixes.
func wordsOf(cmd redis.Cmder) []any {
	words := cmd.Args()
	for len(words) > prefixWords && lower(words[0]) == "once" {
		words = words[prefixWords:]
	}
	return words
}

func nameOf(cmd redis.Cmder) string { return lower(wordsOf(cmd)[0]) }

func lower(word any) string { return strings.ToLower(fmt.Sprint(word)) }

// ids holds the ids that no command is using, and the last number. The cluster keeps a record for each
// id and shard, so ids are reused. A sync.Pool would drop them at each garbage collection.
var ids struct {
	sync.Mutex
	idle   []string
	number int64
}

// takePrefix returns a prefix with a new number. Nothing else uses its id until release.
func takePrefix() []any {
	ids.Lock()
	defer ids.Unlock()
	if len(ids.idle) == 0 {
		ids.idle = append(ids.idle, rand.Text())
	}
	id := ids.idle[len(ids.idle)-1]
	ids.idle = ids.idle[:len(ids.idle)-1]
	ids.number++
	return []any{"once", id, ids.number}
}

func release(prefix []any) {
	ids.Lock()
	defer ids.Unlock()
	ids.idle = append(ids.idle, prefix[1].(string))
}
