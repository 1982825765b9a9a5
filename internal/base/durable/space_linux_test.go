package durable

import (
	"syscall"
	"testing"
)

func TestSpaceCountsInFragments(t *testing.T) {
	free, total := spaceOf(&syscall.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Bavail: 10, Blocks: 100})
	if free != 10*4096 || total != 100*4096 {
		t.Errorf("%d of %d bytes free, want 10 of 100 fragments of 4096", free, total)
	}
}
