//go:build dist || kubernetes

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

// buildContext returns a folder with what the Dockerfile needs.
func buildContext(t *testing.T) string {
	root := t.TempDir()
	run(t, checkout, "cp", "-r", "deploy", root)
	bin := filepath.Join(root, "dist", "shardkv-linux-"+runtime.GOARCH)
	if given := os.Getenv("SHARDKV_BIN"); given != "" { // It must be static.
		run(t, root, "install", "-D", given, bin)
	} else {
		run(t, checkout, "env", "CGO_ENABLED=0", "go", "build", "-o", bin, ".")
	}
	return root
}

// containerTrial builds the image in root, and runs a script that uses containers.sh and the programs beside tool.
func containerTrial(t *testing.T, script, tool, root string) {
	image := buildImage(t, root)
	trial(t, script, append([]string{filepath.Dir(tool), filepath.Join(root, "deploy"), image.root, image.user}, image.command...)...)
}
