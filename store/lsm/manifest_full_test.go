//go:build root

package lsm

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"shardkv/internal/tooling/storetest"
	"shardkv/store/fault"
)

// A full disk tears an append at the end of a page, and a rewrite before its rename.
func TestManifestOnFullDisk(t *testing.T) {
	const disk = 4 << 20
	for name, deletions := range map[string]int{"append": rewriteDeletions - 1, "rewrite": rewriteDeletions + 1} {
		t.Run(name, func(t *testing.T) {
			f := open(t, storetest.Tmpfs(t, disk))
			f.flushKiB(4)
			sum := f.checkpoint()
			ballast := filepath.Join(f.conf.Dir, "ballast")
			if err := os.WriteFile(ballast, make([]byte, disk), 0o600); !errors.Is(err, syscall.ENOSPC) {
				t.Fatalf("ballast: %v", err)
			}
			if err := f.editManifest(churn(deletions)...); !errors.Is(err, syscall.ENOSPC) || f.conf.Latch.Err() == nil {
				t.Fatalf("got %v, and the latch has %v", err, f.conf.Latch.Err())
			}
			check(t, f.Close())
			err := verify(f.conf.Dir, sum)
			if err == nil {
				err = f.tryOpen(f.conf.Dir)
			}
			if !errors.Is(err, fault.ErrFull) {
				t.Fatalf("a restart on the full disk: %v", err)
			}
			check(t, os.Remove(ballast))
			f.restart(sum)
		})
	}
}
