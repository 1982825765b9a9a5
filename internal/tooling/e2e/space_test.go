//go:build e2e

package e2e

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// tableBytes returns what the tables of all groups take on all nodes.
func tableBytes(c *harness.Cluster) (bytes int64) {
	for _, n := range c.Nodes {
		tables, _ := filepath.Glob(filepath.Join(n.Dir, "groups", "*", "rows", "*", "*.sst"))
		for _, name := range tables {
			if info, err := os.Stat(name); err == nil {
				bytes += info.Size()
			}
		}
	}
	return bytes
}

// If this fails, keys that were deleted or have expired keep their disk space for as long as
// nothing else is written.
func TestDeletedKeysFreeTheDisk(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const keys, size = 200, 500_000 // up to 32 MiB may stay
	c := three(t, 1)
	conn := &harness.Client{Addr: c.Nodes[0].Client}
	defer conn.Close()
	do := func(args ...string) {
		t.Helper()
		must(t, harness.Await(refusedBound, func(context.Context) error {
			_, _, err := conn.Do(args...)
			return err
		}))
	}
	value := make([]byte, size)
	rand.Read(value) // so that it does not compress
	for i := range keys {
		do("SET", fmt.Sprint("k", i), string(value))
	}
	before := tableBytes(c)
	if before < keys*size {
		t.Fatalf("only %d MiB are in tables: nothing is tested", before>>20)
	}
	for i := range keys {
		if key := fmt.Sprint("k", i); i%10 == 0 {
			do("PEXPIRE", key, "1")
		} else {
			do("DEL", key)
		}
	}
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if now := tableBytes(c); now > before/2 {
			return fmt.Errorf("the tables take %d MiB, before %d", now>>20, before>>20)
		}
		return nil
	}))
}

// A key's expiry has a hint, which holds its name.
func TestDeletedKeysLeaveNoHints(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	const keys, nameBytes = 10_000, 2000
	c := startShape(t, 16, 1, 1, harness.Three(1)[0])
	client := dialPatiently(t, c.Nodes[0])
	var name string
	inPipelines(t, client, 2*keys, func(i int) []any {
		if i%2 == 1 {
			return []any{"DEL", name}
		}
		name = randomValue(nameBytes)
		return []any{"SET", name, "v", "EX", 30 * 24 * 3600}
	})
	restartWith(t, c.Nodes[0], thisRelease) // What is left of the hints is in tables now.
	must(t, harness.Await(90*time.Second, func(context.Context) error {
		if now := tableBytes(c); now > keys*nameBytes/4 {
			return fmt.Errorf("the tables take %d MiB", now>>20)
		}
		return nil
	}))
}
