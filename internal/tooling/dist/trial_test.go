//go:build dist

package dist

import (
	"os/exec"
	"path/filepath"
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
