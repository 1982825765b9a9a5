package rediscopy

import (
	"bytes"
	"compress/gzip"
	"os"
	"path/filepath"
	"testing"
)

func TestGzippedIncrementsCount(t *testing.T) {
	for content, want := range map[string]string{"": "", "*1": "appendonly.aof.1.incr.aof.gz"} {
		var packed bytes.Buffer
		w := gzip.NewWriter(&packed)
		w.Write([]byte(content))
		w.Close()
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "appendonly.aof.1.incr.aof.gz"), packed.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := incrementBeside(filepath.Join(dir, "appendonly.aof.1.base.rdb.gz")); got != want {
			t.Errorf("beside an increment of %q: %q", content, got)
		}
	}
}
