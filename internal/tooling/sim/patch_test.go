package sim

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// root is the module's root, as seen from this package.
const root = "../../.."

// runsPatches is set by the build tag mutants, since each patch needs a build of its own.
var runsPatches bool

// patch is a mutant: a replacement in one file. A mutant that needs several
// replacements continues in rows whose name is also.
type patch struct {
	name     string
	file     string // relative to the module's root
	old, new string // old occurs exactly once
	oracle   string // a regular expression for the expected verdict
}

const also = ""

// killPatches runs a test of this package once with each patch, and expects it to
// fail with the patch's verdict. The files on disk are not changed.
func killPatches(t *testing.T, test string, patches []patch) { killPatchesIn(t, ".", test, patches) }

// killPatchesIn is killPatches for a test of any package.
func killPatchesIn(t *testing.T, pkg, test string, patches []patch) {
	var due [][]patch
	for _, rows := range byMutant(patches) {
		if _, err := patched(rows); err != nil {
			t.Errorf("%s: %v", rows[0].name, err)
		} else if runsPatches && affected(t, pkg, rows) {
			due = append(due, rows)
		}
	}
	if len(due) == 0 {
		return
	}
	// A test that fails by itself would seem to catch every patch.
	if out, err := runLongForm(t, pkg, test); err != nil {
		t.Fatalf("%s fails without a patch:\n%.2000s", test, out)
	}
	for _, rows := range due {
		p := rows[0]
		t.Run(p.name, func(t *testing.T) {
			out, err := runLongForm(t, pkg, test, "-overlay", overlay(t, rows))
			verdict := regexp.MustCompile(".*(" + p.oracle + ").*").Find(out)
			if err == nil || verdict == nil || bytes.Contains(out, []byte("[build failed]")) {
				t.Fatalf("not caught by %s:\n%.2000s", p.oracle, out)
			}
			t.Logf("%s", verdict)
		})
	}
}

// byMutant groups the rows that are applied together.
func byMutant(patches []patch) (list [][]patch) {
	for _, p := range patches {
		if p.name != also {
			list = append(list, nil)
		}
		list[len(list)-1] = append(list[len(list)-1], p)
	}
	return list
}

// runLongForm runs one test with further flags of go test, and returns its output.
func runLongForm(t *testing.T, pkg, test string, flags ...string) ([]byte, error) {
	args := slices.Concat([]string{"test", "-vet=off"}, flags, []string{"-run", "^" + test + "$", pkg})
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Env = append(os.Environ(), "SHARDKV_SIM_FAILFAST=1", "SHARDKV_TEST=long")
	return cmd.CombinedOutput()
}

// patched returns the new text of each file that a mutant changes.
func patched(rows []patch) (map[string]string, error) {
	files := map[string]string{}
	for _, p := range rows {
		text, ok := files[p.file]
		if !ok {
			data, err := os.ReadFile(filepath.Join(root, p.file))
			if err != nil {
				return nil, err
			}
			text = string(data)
		}
		if n := strings.Count(text, p.old); n != 1 {
			return nil, fmt.Errorf("%s has %q %d times: update the patch", p.file, p.old, n)
		}
		files[p.file] = strings.Replace(text, p.old, p.new, 1)
	}
	return files, nil
}

// overlay writes the patched files and returns the argument of go's -overlay flag.
func overlay(t *testing.T, rows []patch) string {
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	write := func(data []byte) string {
		path := filepath.Join(t.TempDir(), "patched")
		must(os.WriteFile(path, data, 0o600))
		return path
	}
	files, err := patched(rows)
	must(err)
	replace := map[string]string{}
	for file, text := range files {
		path, err := filepath.Abs(filepath.Join(root, file))
		must(err)
		replace[path] = write([]byte(text))
	}
	spec, err := json.Marshal(map[string]any{"Replace": replace})
	must(err)
	return write(spec)
}
