//go:build root

package lsm_test

import (
	"bytes"
	"os"
	"os/exec"
	"testing"

	"github.com/dgraph-io/badger/v4/table"

	"shardkv/internal/tooling/storetest"
)

// Flush, compaction and StreamWriter all write through table.CreateTable.
func TestUpstreamFullDiskIsASignal(t *testing.T) {
	if dir := os.Getenv("BADGER_FULL_DISK"); dir != "" {
		_, err := table.CreateTable(table.NewFilename(1, dir), builder(t))
		t.Fatal(err)
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "BADGER_FULL_DISK="+storetest.Tmpfs(t, 64<<10))
	if out, _ := child.CombinedOutput(); !bytes.Contains(out, []byte("SIGBUS")) {
		cured(t, "lsm's Flush and Ingest", string(out))
	}
}
