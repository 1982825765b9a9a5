//go:build vm && linux

package vm

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

const checkout = "../../.."

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func onHost(t *testing.T, args ...string) {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// cached returns a folder in the user's cache, which build fills on first use.
func cached(t *testing.T, name string, build func(dir string)) string {
	cache, err := os.UserCacheDir()
	must(t, err)
	parent := filepath.Join(cache, "shardkv", "vm")
	dir := filepath.Join(parent, name)
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	must(t, os.MkdirAll(parent, 0o755))
	partial, err := os.MkdirTemp(parent, "partial-")
	must(t, err)
	defer os.RemoveAll(partial)
	build(partial)
	must(t, os.Rename(partial, dir))
	return dir
}

// debianImage returns the output of image.sh, which runs again when it has changed.
func debianImage(t *testing.T) string {
	const script = "testdata/image.sh"
	text, err := os.ReadFile(script)
	must(t, err)
	name := fmt.Sprintf("image-%.6x", sha256.Sum256(text))
	return cached(t, name, func(dir string) { onHost(t, script, dir) })
}

func makeDist(t *testing.T, source, dist string) {
	onHost(t, "make", "-C", source, "dist", "PLATFORMS=linux/amd64", "DIST="+dist)
}

// releasedDist returns a folder with the package of a release.
func releasedDist(t *testing.T, commit string) string {
	return cached(t, "dist-"+commit, func(dir string) {
		clone := t.TempDir()
		onHost(t, "git", "clone", "--shared", "--no-checkout", checkout, clone)
		onHost(t, "git", "-C", clone, "checkout", commit)
		makeDist(t, clone, dir)
	})
}
