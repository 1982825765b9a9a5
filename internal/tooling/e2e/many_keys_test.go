//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

// The gateway has the least memory.
func TestCommandsOfVeryManyKeys(t *testing.T) {
	skipIfShort(t)
	const stored, most = 140_000, 1<<20 - 1
	c := startShape(t, 256, 1, 2, harness.Three(1, 2)[0], harness.Spec{Name: "gateway", Extra: "[memory]\ntotal = \"512MiB\"\n"})
	gateway := c.Node("gateway")
	client, ctx := dialPatiently(t, gateway), t.Context()
	names := make([]string, most)
	for i := range names {
		names[i] = fmt.Sprint("k", i)
	}
	inPipelines(t, client, stored, func(i int) []any { return []any{"SET", names[i], i} })
	long := randomValue(900_000)
	must(t, client.Set(ctx, "long", long, 0).Err())
	want := func(count int, cmd *redis.IntCmd) {
		t.Helper()
		if cmd.Val() != int64(count) || cmd.Err() != nil {
			t.Errorf("%s answers %d, want %d: %v", cmd.Name(), cmd.Val(), count, cmd.Err())
		}
	}
	var peak int64
	bystander := dial(t, gateway)
	stop := keepCalling(t, 50*time.Millisecond, func(i int) error {
		return bystander.MSet(ctx, "other", i, names[i], i).Err()
	})
	defer stop()
	measure := func(what string) {
		_, anonymous, err := gateway.RSS()
		must(t, err)
		peak = max(peak, anonymous)
		t.Logf("%s: the gateway has %d MiB at %s", what, anonymous>>20, time.Now().Format(time.StampMilli))
	}
	measure("start")

	// The long values alone exceed the memory of a request, and the limit of a reply.
	asked := append(strings.Fields(strings.Repeat("long ", 170)), names[:150_000]...)
	pipe := client.Pipeline()
	before, values, after := pipe.Get(ctx, "k7"), pipe.MGet(ctx, asked...), pipe.Get(ctx, "k8")
	_, err := pipe.Exec(ctx)
	must(t, err)
	if before.Val() != "7" || after.Val() != "8" || len(values.Val()) != len(asked) {
		t.Fatalf("%d values between %q and %q", len(values.Val()), before.Val(), after.Val())
	}
	for i, got := range values.Val() {
		if n := i - 170; n < 0 && got != long || n >= stored && got != nil || n >= 0 && n < stored && got != fmt.Sprint(n) {
			t.Fatalf("%s is %.20v", asked[i], got)
		}
	}
	measure("MGET")
	want(stored, client.Exists(ctx, names...))
	measure("EXISTS")
	want(stored, client.Touch(ctx, names[:150_000]...))
	want(40_000, client.Exists(ctx, longNames(t, client, 40_000)...)) // These are too long for a transaction.
	measure("long names")
	stop()

	tx := client.TxPipeline()
	refused := tx.Del(ctx, names[:stored]...)
	_, _ = tx.Exec(ctx)
	if refused.Err() == nil {
		t.Error("a transaction has deleted more keys than it takes")
	}
	want(stored, client.Del(ctx, client.Keys(ctx, "k*").Val()...))
	measure("DEL")
	want(1, client.Unlink(ctx, append(names[:stored:stored], "long", "long")...))
	want(2, client.DBSize(ctx))
	if peak > 512<<20 {
		t.Errorf("the gateway has taken %d MiB", peak>>20)
	}
}

// longNames stores a key with a long name, and returns that so many times.
func longNames(t *testing.T, client *redis.Client, n int) []string {
	name := strings.Repeat("n", 900)
	must(t, client.Set(t.Context(), name, 1, 0).Err())
	return strings.Fields(strings.Repeat(name+" ", n))
}

func TestOnceOfVeryManyKeysIsRefused(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	client := dialPatiently(t, emptyNode(t, 16, 1))
	must(t, client.Set(t.Context(), "k0", "v", 0).Err())
	args := []any{"ONCE", "id", 1, "DEL"}
	for i := range 140_000 {
		args = append(args, fmt.Sprint("k", i))
	}
	if err := client.Do(t.Context(), args...).Err(); !strings.Contains(fmt.Sprint(err), "split it, and raise the number") {
		t.Errorf("DEL answers %v", err)
	}
	args[3] = "EXISTS" // A read runs as without the prefix.
	if n, err := client.Do(t.Context(), args...).Int(); n != 1 {
		t.Errorf("EXISTS answers %d: %v", n, err)
	}
}
