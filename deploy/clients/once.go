// Package once makes the writes of a go-redis client take effect once, and retries them through a failover.
//
// Copy this file into your program. It needs Go 1.27, go-redis 9.24 and shardkv's cluster version 8.
//
//	client := once.Enable(redis.NewFailoverClient(options))
//
// The client then sends its commands, pipelines, transactions and scripts behind the prefix ONCE. It
// repeats them after a lost connection, its own timeout, -TIMEOUT, -TRYAGAIN or -CLUSTERDOWN. If a
// failure ends a Watch before its transaction has run, the program gets [redis.TxFailedErr], as for a conflict.
//
// What it cannot cover:
//
//   - After a minute of failures, or when its context ends, a command fails. The write has then run once or not at all.
//   - A repeated write whose reply exceeded 64 KiB gets ONCELONG. It has run, but its reply is lost.
//   - A PUBLISH outside a transaction, or a flush, may run twice.
//   - A pipeline is repeated from its first failed command. Later writes that have already run stay
//     ahead of that one, and a repeated read may see them.
//   - A [redis.Conn], and a plain pipeline of a [redis.Tx], fail with their connection. go-redis also
//     closes that if EXEC gets -TIMEOUT, -TRYAGAIN or -CLUSTERDOWN.
//   - Only the first transaction of a Tx is covered in full. If a failure keeps a later one from running,
//     that one gets [ErrNotRun], since TxFailedErr would make the program repeat the first.
//   - On a Conn or a client from WithTimeout, such a transaction gets one of these two errors,
//     since a hook cannot tell these from a Tx.
//   - Once a Tx has lost its connection, its commands use the pool for pipelines. So do not turn that
//     pool off, and let a blocking command of a Tx wait less than ReadTimeout.
//   - Reads bypass the client-side cache.
//   - It does not cover ClusterClient, Ring, or SELECT or MULTI sent as single commands.
package once

import (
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
	// limit is how long a command is repeated. It must be well below the nodes' client.once_window.
	limit        = time.Minute
	firstPause   = 50 * time.Millisecond
	longestPause = time.Second
)

// ErrNotRun says that a failure has kept a transaction from running, and that it never will.
var ErrNotRun = errors.New("once: the connection failed, and the transaction has not run")

// Enable adds a hook to client and returns client. Call it before the client is used, and after
// any other AddHook: a later one makes transactions behave as on a client from WithTimeout.
func Enable(client *redis.Client) *redis.Client {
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

// DialHook hides the ErrClosed of a sentinel's client, which another dial may close when that sentinel fails.
// It would pass for the end of the program's client, and the command would not be repeated.
func (h *hook) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := next(ctx, network, addr)
		if errors.Is(err, redis.ErrClosed) {
			return nil, &net.OpError{Op: "dial", Net: network, Err: net.ErrClosed}
		}
		return conn, err
	}
}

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
		sequences := idle.take(1)
		defer idle.put(sequences)
		covered := cover(sequences[0].prefix(), cmd)
		err := retry(ctx, []redis.Cmder{cmd}, func() error { return next(ctx, covered) })
		if watching.Load() && isBroken(err) {
			return h.outsideTx(ctx, cmd.Name(), covered)
		}
		return err
	}
}

// outsideTx runs a command of a Tx that has lost its connection, and with it its watches. A later
// transaction of that Tx fails by itself. TxFailedErr from here would make the program repeat this
// command, or an earlier transaction, which may have run.
func (h *hook) outsideTx(ctx context.Context, name string, cmd redis.Cmder) error {
	switch name {
	case "watch":
		return redis.TxFailedErr
	case "unwatch":
		return nil
	}
	pipe := h.client.Pipeline() // See do.
	_ = pipe.Process(ctx, cmd)  // This only queues the command.
	_, err := pipe.Exec(ctx)
	return err
}

func (h *hook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	mayWatch := h.added.Load()
	var hasRun atomic.Bool // An earlier transaction may have taken effect.
	return func(ctx context.Context, cmds []redis.Cmder) error {
		switch {
		case !slices.ContainsFunc(cmds, func(cmd redis.Cmder) bool { return !isHandshake(cmd) }):
			return next(ctx, cmds)
		case cmds[0].Name() == "multi" && cmds[len(cmds)-1].Name() == "exec":
			notRun := error(redis.TxFailedErr)
			if hasRun.Load() {
				notRun = ErrNotRun
			}
			err := h.transaction(ctx, next, cmds, mayWatch, notRun)
			if !errors.Is(err, redis.TxFailedErr) {
				hasRun.Store(true)
			}
			return err
		default:
			return pipeline(ctx, next, cmds)
		}
	}
}

func pipeline(ctx context.Context, next redis.ProcessPipelineHook, cmds []redis.Cmder) error {
	sequences := idle.take(len(cmds))
	defer idle.put(sequences)
	rest := make([]redis.Cmder, len(cmds))
	for i, cmd := range cmds {
		rest[i] = cover(sequences[i].prefix(), cmd)
	}
	err := retry(ctx, cmds, func() error {
		if err := send(ctx, next, rest); err == nil {
			return nil
		}
		first := slices.IndexFunc(rest, func(cmd redis.Cmder) bool { return isTransient(cmd.Err()) })
		if first < 0 {
			return nil
		}
		rest = rest[first:]
		return rest[0].Err()
	})
	if err != nil {
		return err
	}
	return firstError(cmds)
}

// transaction runs the commands from MULTI to EXEC. It returns notRun if a failure ends their watches.
func (h *hook) transaction(ctx context.Context, next redis.ProcessPipelineHook, cmds []redis.Cmder, mayWatch bool, notRun error) error {
	sequences := idle.take(1)
	defer idle.put(sequences)
	prefix := sequences[0].prefix()
	for _, cmd := range cmds {
		if hasPrefix(cmd) {
			prefix = cmd.Args()[:prefixWords]
		}
	}
	exec := len(cmds) - 1
	covered := slices.Clone(cmds)
	covered[exec] = cover(prefix, cmds[exec])
	if !mayWatch {
		return retry(ctx, cmds, func() error { return send(ctx, next, covered) })
	}
	err := send(ctx, next, covered)
	if !isTransient(err) && !isBroken(err) {
		return err
	}

	// The watches are gone, so the transaction may be repeated only to get its stored reply.
	queued := cmds[1:exec]
	if err := h.cancel(ctx, prefix, queued); !redis.HasErrorPrefix(err, "ONCE ") {
		if err == nil {
			err = notRun
		}
		setErrors(cmds, err)
		return err
	}
	setErrors(cmds, nil)
	repeat := h.client.TxPipeline()
	for _, cmd := range queued {
		_ = repeat.Process(ctx, cover(prefix, cmd)) // This only queues the command.
	}
	_, err = repeat.Exec(ctx)
	return err
}

// cancel makes sure that a transaction never runs, or returns the error ONCE if it already has.
// An empty script takes the transaction's number, in the shard of its first key.
func (h *hook) cancel(ctx context.Context, prefix []any, queued []redis.Cmder) error {
	keys, err := h.firstKey(ctx, queued)
	if err != nil {
		return err
	}
	return h.do(ctx, slices.Concat(prefix, []any{"eval", "return 0", len(keys)}, keys)).Err()
}

// firstKey returns a slice of the commands' first key, which is empty if they have none.
func (h *hook) firstKey(ctx context.Context, cmds []redis.Cmder) ([]any, error) {
	for _, cmd := range cmds {
		words := cmd.Args()
		if hasPrefix(cmd) {
			words = words[prefixWords:]
		}
		if strings.EqualFold(fmt.Sprint(words[0]), "spublish") {
			continue // GETKEYS would name its channel.
		}
		keys, err := h.do(ctx, append([]any{"command", "getkeys"}, words...)).Slice()
		keyless := redis.HasErrorPrefix(err, "The command has no key") || redis.HasErrorPrefix(err, "Invalid arguments")
		if err != nil && !keyless {
			return nil, err
		}
		if len(keys) > 0 {
			return keys[:1], nil
		}
	}
	return nil, nil
}

// do sends a command as a pipeline. Those have a pool of their own, while each connection of the
// main pool may be held by a Tx that waits for this command.
func (h *hook) do(ctx context.Context, args []any) *redis.Cmd {
	pipe := h.client.Pipeline()
	cmd := pipe.Do(ctx, args...)
	_, _ = pipe.Exec(ctx) // The command has the error.
	return cmd
}

// send makes one attempt. If it returns an error, at least one of the commands has one.
func send(ctx context.Context, next redis.ProcessPipelineHook, cmds []redis.Cmder) error {
	setErrors(cmds, nil) // go-redis would keep those of the last attempt.
	err := next(ctx, cmds)
	if err != nil && firstError(cmds) == nil {
		setErrors(cmds, err)
	}
	return err
}

func setErrors(cmds []redis.Cmder, err error) {
	for _, cmd := range cmds {
		cmd.SetErr(err)
	}
}

func firstError(cmds []redis.Cmder) error {
	for _, cmd := range cmds {
		if err := cmd.Err(); err != nil {
			return err
		}
	}
	return nil
}

// retry repeats an attempt to send cmds until limit has passed since its first failure.
func retry(ctx context.Context, cmds []redis.Cmder, attempt func() error) error {
	var deadline time.Time
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		start := time.Now()
		err := attempt()
		if !isTransient(err) || slices.ContainsFunc(cmds, redis.Cmder.NoRetry) {
			return err
		}
		// A blocking command that has waited this long has met a new failure.
		blocked := time.Since(start) > limit && !os.IsTimeout(err)
		if deadline.IsZero() || blocked {
			deadline = time.Now().Add(limit)
		}
		if time.Now().After(deadline) {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func isTransient(err error) bool {
	if err == nil || isBroken(err) {
		return false
	}
	_, isNetwork := errors.AsType[net.Error](err)
	if isNetwork || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return true
	}
	if errors.Is(err, redis.ErrPoolTimeout) || strings.HasPrefix(err.Error(), "redis: all sentinels") {
		return true
	}
	return redis.HasErrorPrefix(err, "TIMEOUT ") || redis.IsTryAgainError(err) || redis.IsClusterDownError(err)
}

// isBroken says whether a Tx or Conn has lost its connection. The error's type is not exported.
func isBroken(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "redis: Conn is in a bad state")
}

// isHandshake says whether go-redis may send the command to set up a connection, where it cannot be repeated.
func isHandshake(cmd redis.Cmder) bool {
	return slices.Contains([]string{"hello", "auth", "select", "readonly", "client"}, cmd.Name())
}

// prefixWords counts ONCE, the id and the number.
const prefixWords = 3

// prefixed is a command with other arguments. The command inside still gets the reply.
type prefixed struct {
	redis.Cmder
	args []any
}

func (p prefixed) Name() string { return "once" }
func (p prefixed) Args() []any  { return p.args }

func hasPrefix(cmd redis.Cmder) bool { return cmd.Name() == "once" && len(cmd.Args()) > prefixWords }

// cover puts the prefix before a command, unless the program has given it one.
func cover(prefix []any, cmd redis.Cmder) redis.Cmder {
	if hasPrefix(cmd) {
		return cmd
	}
	return prefixed{cmd, slices.Concat(prefix, cmd.Args())}
}

// sequence is an id, and the last number that was used with it.
type sequence struct {
	id     string
	number int64
}

func (s sequence) prefix() []any { return []any{"once", s.id, s.number} }

// idle holds the ids that no command is using. The cluster keeps a record for each id and shard, so
// they are reused. A sync.Pool would drop them at each garbage collection.
var idle sequencePool

type sequencePool struct {
	mu        sync.Mutex
	sequences []sequence
}

// take lends count ids, each with a new number.
func (p *sequencePool) take(count int) []sequence {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.sequences) < count {
		p.sequences = append(p.sequences, sequence{id: rand.Text()})
	}
	left := len(p.sequences) - count
	taken := slices.Clone(p.sequences[left:])
	p.sequences = p.sequences[:left]
	for i := range taken {
		taken[i].number++
	}
	return taken
}

func (p *sequencePool) put(sequences []sequence) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sequences = append(p.sequences, sequences...)
}
