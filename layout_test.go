package main

import (
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

const (
	maxFileLines = 400
	module       = "shardkv/"
)

// libraries lists the folders that may import a third-party library; "" is any. One that
// is not here may be used by tests only.
var libraries = map[string][]string{
	"github.com/hashicorp/raft":             {"internal/consensus"},
	"github.com/hashicorp/raft-wal":         {"internal/consensus/raftlog"},
	"github.com/hashicorp/go-hclog":         {"internal/consensus"},
	"github.com/dgraph-io/badger/v4":        {"store/lsm", "store/sstable", "internal/tooling/storetest"},
	"github.com/dgraph-io/ristretto/v2":     {"store/sstable"},
	"github.com/google/flatbuffers":         {"store/sstable"},
	"github.com/google/btree":               {"internal/kv", "internal/txn", "store/memtable"},
	"github.com/hashicorp/memberlist":       {"membership"},
	"github.com/BurntSushi/toml":            {"node/config"},
	"github.com/urfave/cli/v3":              {"internal/cli"},
	"github.com/KimMachineGun/automemlimit": {"node/local/hostmem"},
	"github.com/prometheus/procfs":          {"node/local/hostmem"},
	"github.com/schollz/progressbar/v3":     {"internal/cli"},
	"github.com/redis/go-redis/v9":          {"internal/rediscopy", "internal/cli", "internal/tooling/feedtest"},
	"github.com/minio/minio-go/v7":          {"internal/backup/archive"},
	"github.com/klauspost/compress":         {"internal/backup/archive", "store/sstable"},
	"gopkg.in/ini.v1":                       {"internal/backup/archive"},
	"github.com/dustin/go-humanize":         {"node/config", "node/api", "internal/cli"},
	"golang.org/x/text":                     {"internal/base/textfile"},
	"golang.org/x/term":                     {"internal/cli"},
	"golang.org/x/net":                      {"node/api"},
	"golang.org/x/sync":                     {""},
	"google.golang.org/grpc":                {"internal/transport"},
	"google.golang.org/protobuf":            {"store/lsm"},
	"github.com/cespare/xxhash/v2":          {"node/redis/execute"},
	"github.com/tinylib/msgp":               {"node/script/lualib"},
	"github.com/prometheus/client_golang":   {""},
	"golang.org/x/sys":                      {""},
	"github.com/anishathalye/porcupine":     {"internal/tooling/chaos/history"},
}

var listPackages = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "list", "-f", `{{.ImportPath}}{{range .Imports}} {{.}}{{end}}`, "./...").Output()
})

// imports returns the import graph of the non-test code: package -> imports.
func imports(t *testing.T) map[string][]string {
	t.Helper()
	out, err := listPackages()
	if err != nil {
		t.Fatal(err)
	}
	graph := map[string][]string{}
	for line := range strings.Lines(string(out)) {
		f := strings.Fields(line)
		graph[f[0]] = f[1:]
	}
	return graph
}

// TestImports compares the arrows between the project's packages with
// testdata/imports.golden, so that a new one is a visible change.
func TestImports(t *testing.T) {
	var b strings.Builder
	graph := imports(t)
	for _, pkg := range slices.Sorted(maps.Keys(graph)) {
		b.WriteString(strings.TrimPrefix(pkg, module))
		for _, imp := range graph[pkg] {
			if strings.HasPrefix(imp, module+"internal/tooling/") && !strings.HasPrefix(pkg, module+"internal/tooling/") {
				t.Errorf("%s imports %s, which is only for tests", pkg, imp)
			}
			if strings.HasPrefix(imp, module) {
				b.WriteString("\n\t" + strings.TrimPrefix(imp, module))
			}
		}
		b.WriteString("\n")
	}
	golden := filepath.Join("testdata", "imports.golden")
	if *rewrite {
		if err := os.WriteFile(golden, []byte(b.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if b.String() != string(want) {
		t.Errorf("the import graph is not that of %s; if that is meant: go test . -run TestImports -rewrite\n%s", golden, b.String())
	}
}

// TestLibraries holds each third-party library to its one package, and the table
// to the libraries that there are.
func TestLibraries(t *testing.T) {
	unused := maps.Clone(libraries)
	for pkg, imps := range imports(t) {
		pkg = strings.TrimPrefix(pkg, module)
		for _, imp := range imps {
			if first, _, _ := strings.Cut(imp, "/"); !strings.Contains(first, ".") {
				continue // the standard library and the project itself
			}
			lib := library(imp)
			inside := func(home string) bool { return home == "" || strings.HasPrefix(pkg+"/", home+"/") }
			if !slices.ContainsFunc(libraries[lib], inside) {
				t.Errorf("%s imports %s; see the table in layout_test.go", pkg, imp)
			}
			delete(unused, lib)
		}
	}
	for lib := range unused {
		t.Errorf("nobody imports %s; delete its row in layout_test.go", lib)
	}
}

// library returns the row that an import belongs to, "" if there is none.
func library(imp string) string {
	for lib := range libraries {
		if imp == lib || strings.HasPrefix(imp, lib+"/") {
			return lib
		}
	}
	return ""
}

// TestPure keeps clocks, disks, networks and goroutines out of the core.
func TestPure(t *testing.T) {
	graph := imports(t)
	pure := []string{"internal/version", "internal/wire", "internal/logtime", "internal/shard", "internal/base/glob", "internal/rdb", "internal/kv", "internal/txn", "internal/txn/series", "internal/wave", "internal/base/libm", "node/router/contention", "ctrler/placement", "ctrler/promise", "migrate", "group/machine", "group/databases", "internal/reconcile", "ctrler/planner/layout", "internal/consensus/history", "internal/diskspace", "ctrler/planner/affinity", "internal/settings", "internal/feed", "ctrler/permit", "internal/cache", "ctrler/planner", "internal/backup", "internal/standby", "internal/changes", "node/messaging/gaps", "node/messaging/interest", "node/messaging/presence", "node/redis/plan", "node/redis/sentinel/demand", "node/router/overload/limit"}
	for pkg := range graph {
		if strings.HasPrefix(pkg, module+"internal/kv/") {
			pure = append(pure, strings.TrimPrefix(pkg, module))
		}
	}
	for _, pkg := range pure {
		for _, imp := range graph[module+pkg] {
			if slices.Contains([]string{"time", "net", "os", "sync", "context", "math/rand", "math/rand/v2", "log", "log/slog", "crypto/rand"}, imp) {
				t.Errorf("%s is pure and imports %s", pkg, imp)
			}
			if name, own := strings.CutPrefix(imp, module); own && !slices.Contains(pure, name) {
				t.Errorf("%s is pure and imports %s, which is not", pkg, name)
			}
		}
	}
}

// TestTidy holds every Go file to the house rules that a program can check.
func TestTidy(t *testing.T) {
	rules := []struct {
		pattern *regexp.Regexp
		only    string // file name suffix
		cure    string
	}{
		{regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME|XX` + `X|HA` + `CK)\b`), ".go", "do it now, or say in prose why it is not done"},
		{regexp.MustCompile(`time\.` + `Sleep\(`), "_test.go", "wait for a condition with a bound, or use testing/synctest"},
	}
	err := filepath.WalkDir(".", func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
			return err
		}
		src, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if n := strings.Count(string(src), "\n"); n > maxFileLines {
			t.Errorf("%s has %d lines, more than %d: split it by noun", path, n, maxFileLines)
		}
		checkVersionsAreNamed(t, path, string(src))
		for _, r := range rules {
			if strings.HasSuffix(path, r.only) {
				if at := r.pattern.FindString(string(src)); at != "" {
					t.Errorf("%s has %q: %s", path, at, r.cure)
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

var (
	bareVersion = regexp.MustCompile(`\bversion\.V\d`)
	// versionInTable matches a row in the tables of commands, stored rows, limits and calls.
	versionInTable = regexp.MustCompile(`(\b(Op|Name): .*Version: |since: )version\.V\d|version\.V\d: `)
)

func checkVersionsAreNamed(t *testing.T, path, src string) {
	if strings.HasSuffix(path, "_test.go") || strings.HasPrefix(path, "internal/tooling/") {
		return
	}
	for line := range strings.Lines(src) {
		if bareVersion.MatchString(line) && !versionInTable.MatchString(line) {
			t.Errorf("%s has %q: name a feature of internal/version/features.go", path, strings.TrimSpace(line))
		}
	}
}
