package sim

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
)

const (
	changedSince = "SHARDKV_CHANGED_SINCE"
	thisFolder   = "internal/tooling/sim"
)

// changedFiles lists the files that differ from the commit in changedSince, also those that
// git does not track yet. A file that has only moved does not differ.
var changedFiles = sync.OnceValues(func() (files []string, err error) {
	for _, args := range [][]string{
		{"diff", "-z", "--name-only", "-M100%", "--diff-filter=r", "--end-of-options", os.Getenv(changedSince), "--"},
		{"ls-files", "-z", "--others", "--exclude-standard"},
	} {
		var complaint strings.Builder
		git := exec.Command("git", args...)
		git.Dir = root
		git.Stderr = &complaint
		out, err := git.Output()
		if err != nil {
			return nil, fmt.Errorf("%s: git %s: %w: %s", changedSince, args[0], err, &complaint)
		}
		files = append(files, strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 })...)
	}
	return files, nil
})

// affected says whether a mutant that a test of pkg must catch has to run.
func affected(t *testing.T, pkg string, rows []patch) bool {
	if os.Getenv(changedSince) == "" {
		return true
	}
	changed, err := changedFiles()
	if err != nil {
		t.Fatal(err)
	}
	table := tableFile()
	return slices.ContainsFunc(changed, func(file string) bool { return file == table || concerns(file, pkg, rows) })
}

// concerns says whether a file is a mutant's target, or belongs to the package that must catch it.
func concerns(file, pkg string, rows []patch) bool {
	folder, ok := strings.CutPrefix(pkg, "shardkv/")
	if !ok {
		folder = path.Join(thisFolder, pkg)
	}
	isTarget := slices.ContainsFunc(rows, func(p patch) bool { return p.file == file })
	return isTarget || path.Dir(file) == folder || strings.HasPrefix(file, folder+"/testdata/")
}

// tableFile returns the file of the running TestPatch function, so that a new patch of an old file runs too.
func tableFile() string {
	for depth := 0; ; depth++ {
		pc, file, _, ok := runtime.Caller(depth)
		if !ok || strings.Contains(runtime.FuncForPC(pc).Name(), ".TestPatch") {
			return path.Join(thisFolder, path.Base(file))
		}
	}
}

func TestWhichChangesConcernAMutant(t *testing.T) {
	rows := []patch{{file: "migrate/steps.go"}, {file: "migrate/pending.go"}}
	for _, c := range []struct {
		file, pkg string
		want      bool
	}{
		{"migrate/pending.go", ".", true},
		{"migrate/state.go", ".", false},
		{"internal/tooling/sim/rows.go", ".", true},
		{"internal/tooling/sim/txnsim/doc.go", ".", false},
		{"internal/tooling/sim/txnsim/doc.go", "./txnsim", true},
		{"node/testdata/scenarios/convoy", "shardkv/node", true},
		{"node/api/hosts.go", "shardkv/node", false},
	} {
		if got := concerns(c.file, c.pkg, rows); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
