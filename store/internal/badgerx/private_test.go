package badgerx

import (
	"bytes"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"
)

// What private.go assumes stands in the source of the Badger in use.
func TestPrivateDeclarations(t *testing.T) {
	out, err := exec.Command("go", "list", "-m", "-f", "{{.Version}} {{.Dir}}", "github.com/dgraph-io/badger/v4").Output()
	check(t, err)
	release, dir, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	if release != "v4.9.6" {
		t.Errorf("Badger is at %s: check that the functions below still do the same, then update this test", release)
	}
	for _, c := range []struct{ file, declaration string }{
		{"levels.go", "func (s *levelsController) addLevel0Table(t *table.Table) error"},
		{"manifest.go", "func (mf *manifestFile) addChanges(changesParam []*pb.ManifestChange, opt Options) error"},
		{"level_handler.go", "func (s *levelHandler) replaceTables(toDel, toAdd []*table.Table) error"},
		{"level_handler.go", "func (s *levelHandler) deleteTables(toDel []*table.Table) error"},
		{"value.go", "bitDelete byte = 1 << 0"},
		{"db.go", "lc *levelsController"},
		{"db.go", "manifest *manifestFile"},
		{"levels.go", "levels []*levelHandler"},
		{"table/table.go", "ref atomic.Int32"},
	} {
		source, err := os.ReadFile(filepath.Join(dir, c.file))
		if check(t, err); !strings.Contains(strings.Join(strings.Fields(string(source)), " "), c.declaration) {
			t.Errorf("%s no longer declares %q", c.file, c.declaration)
		}
	}
}

func TestLevelMirrorsLevelHandler(t *testing.T) {
	levels, _ := field(new(badger.DB), "lc").Type().Elem().FieldByName("levels")
	for ours := range reflect.TypeFor[Level]().Fields() {
		if theirs := levels.Type.Elem().Elem().FieldByIndex(ours.Index); theirs.Type != ours.Type || theirs.Offset != ours.Offset {
			t.Errorf("Level has %v where Badger has %v", ours, theirs)
		}
	}
}

// The node retries twice a second and logs the returned error once.
func TestOpenDoesNotLogItsError(t *testing.T) {
	dir := written(t)
	flip(t, find(t, dir, "*.vlog"), 5)
	var out bytes.Buffer
	if _, err := Open(Options(dir), slog.New(slog.NewTextHandler(&out, nil))); err == nil || out.Len() > 0 {
		t.Errorf("returned %v, logged %q", err, &out)
	}
}
