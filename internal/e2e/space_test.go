//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"shardkv/internal/harness"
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
	const keys, size = 100, 500_000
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
	for i := range keys {
		do("SET", fmt.Sprint("k", i), strings.Repeat("v", size))
	}
	before := tableBytes(c)
	if before < keys*size {
		t.Fatalf("only %d MiB are in tables: nothing is tested", before>>20)
	}
	for i := 0; i < keys; i += 2 {
		do("DEL", fmt.Sprint("k", i))
		do("PEXPIRE", fmt.Sprint("k", i+1), "1")
	}
	must(t, harness.Await(time.Minute, func(context.Context) error {
		if now := tableBytes(c); now > before/2 {
			return fmt.Errorf("the tables take %d MiB, before %d", now>>20, before>>20)
		}
		return nil
	}))
}
