//go:build dist

package dist

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

const checkout = "../../.."

func run(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// trial runs a script of testdata in an empty folder and in new namespaces.
func trial(t *testing.T, script string, args ...string) {
	t.Helper()
	testdata, err := filepath.Abs("testdata")
	if err != nil {
		t.Fatal(err)
	}
	t.Log(run(t, t.TempDir(), append([]string{
		"env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "COMMIT=" + run(t, checkout, "git", "rev-parse", "--short=12", "HEAD"),
		"unshare", "--mount", "--net", "--pid", "--kill-child",
		"bash", "-c", `. "$0/common.sh"; . "$0/` + script + `"`, testdata,
	}, args...)...))
}

func TestDist(t *testing.T) {
	root := t.TempDir()
	dist := filepath.Join(root, "dist")
	run(t, checkout, "make", "dist", "PLATFORMS=linux/"+runtime.GOARCH, "DIST="+dist)
	if out := run(t, dist, "sha256sum", "--check", "SHA256SUMS"); strings.Count(out, ": OK") != 2 {
		t.Errorf("want checksums of a binary and a package, got:\n%s", out)
	}
	t.Run("deb", func(t *testing.T) { trial(t, "deb.sh", dist) })
	t.Run("Dockerfile", func(t *testing.T) {
		run(t, checkout, "cp", "-r", "deploy", root)
		image := buildImage(t, root)
		trial(t, "image.sh", append([]string{image.root, image.user}, image.command...)...)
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
