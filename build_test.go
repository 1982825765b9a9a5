package main

import (
	"cmp"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// maxArchiveBytes bounds the compiled form of the product's own packages. Their size
// follows the time of a first build, and does not depend on the speed of the host.
const maxArchiveBytes = 400e6

// If this fails, a first build has become slow. The usual cause is a field of a generic type with
// many methods, which Go compiles again in each package that can reach the field.
func TestBuildStaysSmall(t *testing.T) {
	out, err := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}", ".").Output()
	if err != nil {
		t.Fatal(err)
	}
	type archive struct {
		pkg   string
		bytes int64
	}
	var archives []archive
	var total int64
	for line := range strings.Lines(string(out)) {
		pkg, path, _ := strings.Cut(strings.TrimSpace(line), " ")
		if !strings.HasPrefix(pkg, module) {
			continue
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		archives = append(archives, archive{pkg, info.Size()})
		total += info.Size()
	}
	slices.SortFunc(archives, func(a, b archive) int { return cmp.Compare(b.bytes, a.bytes) })
	t.Logf("%d archives take %d MB; the largest: %v", len(archives), total/1e6, archives[:10])
	if total > maxArchiveBytes {
		t.Errorf("the limit is %d MB: find the repeated functions with go tool nm $(go list -export -f {{.Export}} PACKAGE)", int(maxArchiveBytes/1e6))
	}
}
