//go:build dist

package dist

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestDist(t *testing.T) {
	dist := filepath.Join(t.TempDir(), "dist")
	run(t, checkout, "make", "dist", "PLATFORMS=linux/"+runtime.GOARCH, "DIST="+dist)
	if out := run(t, dist, "sha256sum", "--check", "SHA256SUMS"); strings.Count(out, ": OK") != 3 {
		t.Errorf("want checksums of a binary, a package and the chart, got:\n%s", out)
	}
	t.Run("deb", func(t *testing.T) { trial(t, "deb.sh", dist) })
	t.Run("static", func(t *testing.T) {
		// The image takes this file, and has no C library.
		run(t, dist, "chroot", ".", "/shardkv-linux-"+runtime.GOARCH, "version")
	})
}

// TestGoInstall builds the last commit, without uncommitted changes.
func TestGoInstall(t *testing.T) {
	clone, bin := t.TempDir(), t.TempDir()
	run(t, clone, "git", "clone", "--depth=1", "file://"+run(t, checkout, "git", "rev-parse", "--show-toplevel"), ".")
	run(t, clone, "env", "GOBIN="+bin, "go", "install", "-buildvcs=auto", ".") // the default, whatever GOFLAGS says
	if err := os.RemoveAll(clone); err != nil {
		t.Fatal(err)
	}
	trial(t, "install.sh", bin)
}
