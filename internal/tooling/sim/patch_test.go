//go:build mutants

package sim

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// patch is a mutant: a replacement in one file of the product.
type patch struct {
	name     string
	file     string // relative to the module's root
	old, new string // old occurs exactly once
	oracle   string // a regular expression for the expected verdict
}

// killPatches runs a test of this package once with each patch, and expects it to
// fail with the patch's verdict. The files on disk are not changed.
func killPatches(t *testing.T, test string, patches []patch) { killPatchesIn(t, ".", test, patches) }

// killPatchesIn is killPatches for a test of any package.
func killPatchesIn(t *testing.T, pkg, test string, patches []patch) {
	// A test that fails by itself would seem to catch every patch.
	if out, err := runLongForm(t, pkg, test); err != nil {
		t.Fatalf("%s fails without a patch:\n%.2000s", test, out)
	}
	for _, p := range patches {
		t.Run(p.name, func(t *testing.T) {
			out, err := runLongForm(t, pkg, test, "-overlay", p.overlay(t))
			verdict := regexp.MustCompile(".*(" + p.oracle + ").*").Find(out)
			if err == nil || verdict == nil {
				t.Fatalf("not caught by %s:\n%.2000s", p.oracle, out)
			}
			t.Logf("%s", verdict)
		})
	}
}

// runLongForm runs one test with further flags of go test, and returns its output.
func runLongForm(t *testing.T, pkg, test string, flags ...string) ([]byte, error) {
	args := slices.Concat([]string{"test", "-vet=off"}, flags, []string{"-run", "^" + test + "$", pkg})
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Env = append(os.Environ(), "SHARDKV_SIM_FAILFAST=1", "SHARDKV_TEST=long")
	return cmd.CombinedOutput()
}

// overlay writes the patched file and returns the argument of go's -overlay flag.
func (p patch) overlay(t *testing.T) string {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	path, err := filepath.Abs(filepath.Join("..", "..", "..", p.file))
	must(err)
	text, err := os.ReadFile(path)
	must(err)
	if n := strings.Count(string(text), p.old); n != 1 {
		t.Fatalf("%s has %q %d times: update the patch", p.file, p.old, n)
	}
	patched := filepath.Join(t.TempDir(), "patched")
	must(os.WriteFile(patched, []byte(strings.Replace(string(text), p.old, p.new, 1)), 0o600))
	spec, err := json.Marshal(map[string]any{"Replace": map[string]string{path: patched}})
	must(err)
	must(os.WriteFile(patched+".json", spec, 0o600))
	return patched + ".json"
}

func TestPatchLiveMoves(t *testing.T) {
	const rules, journal, live = "migrate/journal.go", "group/machine/journal.go", "group/machine/live.go"
	killPatches(t, "TestSeeds", []patch{
		{"a lost delete", journal, "t.record(row, 0)", "", "COPY"},
		{"a change during the copy", live, "c.From.Covers(kind.phase, place)", "c.From.Phase == migrate.CatchUp", "COPY"},
		{"a freeze with a backlog", rules, "!h.Journal.CaughtUp(at.Cursor)", "false", "PAUSE"},
		{"a last chunk before the freeze", live, "!c.Live && c.Backlog == 0", "c.Backlog == 0", "OWNER"},
		{"a restart keeps the old rows", rules, "h.Birth += restartStep", "", "COPY"},
		{"a lagging replica answers", live, "behind := c.Offset > j.End", "behind := false", "COPY"},
		{"an unbounded journal", journal, "j.Size > j.Limit", "false", "SPACE"},
	})
}
