//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/harness"
)

// If this fails, a restore overwrites an acknowledged write, or mixes it with the backup.
func TestRestoreRefusesWrites(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := startShape(t, 4, 1, 1, harness.Three(1)[0], harness.Spec{Name: "b"})
	n, other, dir := c.Nodes[0], c.Nodes[1], t.TempDir()
	for i := range 15 {
		repliesTo(t, n, fmt.Sprint("SET k", i, " ", strings.Repeat("x", 900_000)))
	}
	repliesTo(t, n, "SET orders 7", "RPUSH jobs a")
	wantBackup(t, n, 0, "keys: 17,", "create", dir)
	client := redis.NewClient(&redis.Options{Addr: other.Client, MaxRetries: -1, ReadTimeout: time.Minute})
	defer client.Close()
	refused := func(err error) error {
		if !redis.HasErrorPrefix(err, "LOADING") {
			return fmt.Errorf("want LOADING, got %v", err)
		}
		return nil
	}
	interrupt := func(flags ...string) {
		disturbBackup(t, n, backup.PathLoad, func(kill func()) { kill() }, append([]string{"restore", dir}, flags...)...)
	}

	repliesTo(t, n, "FLUSHALL")
	popped := make(chan error, 1)
	go func() { popped <- client.BLPop(t.Context(), 0, "jobs").Err() }()
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		if !strings.Contains(client.Info(ctx, "clients").Val(), "blocked_clients:1") {
			return errors.New("the pop does not wait yet")
		}
		return nil
	}))
	interrupt("--exclude", "session:*")
	for _, args := range [][]any{
		{"INCR", "orders"}, {"DEL", "k1"}, {"MSET", "session:1", "v", "k1", "v"},
		{"EVAL", "return redis.pcall('INCR', KEYS[1])", 1, "orders"}, {"FUNCTION", "DELETE", "lib"},
		{"FLUSHDB"}, {"EVAL", "redis.pcall('FLUSHDB')", 0}, {"FUNCTION", "FLUSH"},
	} {
		must(t, refused(client.Do(t.Context(), args...).Err()))
	}
	_, err := client.TxPipelined(t.Context(), func(tx redis.Pipeliner) error { return tx.Incr(t.Context(), "orders").Err() })
	must(t, refused(err))
	_, err = client.TxPipelined(t.Context(), func(tx redis.Pipeliner) error { return tx.FlushDB(t.Context()).Err() })
	must(t, refused(err))
	repliesTo(t, other, "SET session:1 old", "GET k1")
	wantBackup(t, other, 1, "go on with --exclude 'session:*'", "restore", dir)
	wantBackup(t, other, 1, "go on with --exclude 'session:*'", "restore", dir, "--exclude", "*")
	must(t, refused(client.Del(t.Context(), "k1").Err()))
	must(t, client.Set(t.Context(), "session:1", "own", 0).Err())
	expectCLI(t, other, 3, "is unfinished", "status", "--check")
	wantBackup(t, n, 0, "keys: 17,", "restore", dir, "--exclude", "session:*")
	if err := <-popped; err != nil { // It may also have woken after the restore.
		must(t, refused(err))
		wantPrinted(t, other, "[1]", "LLEN jobs")
	}
	wantPrinted(t, other, "[8 own]", "INCR orders", "GET session:1")

	// A node that was down at the beginning hears of the restore. A flush ends it.
	repliesTo(t, n, "FLUSHALL")
	_, err = other.Stop()
	must(t, err)
	interrupt()
	must(t, errors.Join(other.Start(), c.AwaitServing(time.Minute)))
	must(t, harness.Await(time.Minute, func(ctx context.Context) error { return refused(client.Del(ctx, "none").Err()) }))
	repliesTo(t, n, "FLUSHALL")
	wantPrinted(t, other, "[1]", "INCR orders")
}
