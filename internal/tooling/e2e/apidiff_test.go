//go:build e2e

package e2e

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261121134650-e1094eeca1b5"

// TestAPICompatible compares the exported Go API outside internal/ with that of
// each release.
func TestAPICompatible(t *testing.T) {
	run := func(dir string, args ...string) string {
		var errs strings.Builder
		cmd := exec.CommandContext(t.Context(), "go", append([]string{"run", apidiff, "-m"}, args...)...)
		cmd.Dir, cmd.Stderr = dir, &errs
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("apidiff %s: %v\n%s", strings.Join(args, " "), err, &errs)
		}
		return withoutAliases(string(out))
	}
	current := filepath.Join(t.TempDir(), "current.api")
	run("../../..", "-w", current, "shardkv")
	for _, commit := range []string{
		harness.FirstRelease, harness.SecondRelease, harness.ThirdRelease, harness.FourthRelease, harness.FifthRelease, harness.SixthRelease,
		harness.SeventhRelease,
	} {
		released, err := harness.Released(commit)
		must(t, err)
		export := filepath.Join(t.TempDir(), "released.api")
		run(released, "-w", export, "shardkv")
		if changes := run(released, "-incompatible", export, current); changes != "" {
			t.Errorf("incompatible with release %s:\n%s", commit, changes)
		}
	}
}
