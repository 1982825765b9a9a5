package datadir

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"
)

func TestStoredBytesLeavesOutHoles(t *testing.T) {
	const length = 64 << 20
	r := &Replica{Path: t.TempDir()}
	file := filepath.Join(r.Path, "sparse")
	data := make([]byte, 64<<10)
	rand.Read(data)
	must(t, os.WriteFile(file, data, 0o600))
	must(t, os.Truncate(file, length))
	if got := r.StoredBytes(); got == 0 || got > length/2 {
		t.Errorf("a sparse file that holds %d bytes counts as %d", len(data), got)
	}
}
