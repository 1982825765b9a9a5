package archive

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"shardkv/internal/backup"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func sample(t *testing.T, s Storage) manifest {
	m := newManifest(backup.Cut{ID: 7, Shards: 4})
	for i := range workers + 1 {
		rec := backup.Record{Key: fmt.Append(nil, "key", i)}
		rec.Add([][]byte{[]byte("value")})
		f, err := writeFile(t.Context(), s, fmt.Sprintf("%s-g1-%07d.zst", m.ID, i), rec.Append(nil))
		must(t, err)
		m.add(f)
	}
	must(t, commit(t.Context(), s, m))
	return m
}

// wantRefusal has no cluster, so a restore that called one would panic.
func wantRefusal(t *testing.T, s Storage, text string) (warnings []string) {
	t.Helper()
	o := Options{Storage: s, Progress: func(Progress) {}, Warn: func(line string) { warnings = append(warnings, line) }}
	_, verifyErr := Verify(t.Context(), o)
	_, restoreErr := Restore(t.Context(), o, Source{})
	if verifyErr == nil || !strings.Contains(verifyErr.Error(), text) || fmt.Sprint(restoreErr) != verifyErr.Error() {
		t.Fatalf("verify: %v; restore: %v; want %q", verifyErr, restoreErr, text)
	}
	return warnings
}

func TestEveryDamageIsNamed(t *testing.T) {
	s := folder(t.TempDir())
	m := sample(t, s)
	for _, path := range []string{s.path(manifestName), s.path(m.Files[workers].Name)} {
		whole, err := os.ReadFile(path)
		must(t, err)
		damaged := [][]byte{nil, whole[:len(whole)-1], append(bytes.Clone(whole), '\n')}
		for i := range whole {
			changed := bytes.Clone(whole)
			changed[i] ^= 1
			damaged = append(damaged, changed)
		}
		for _, data := range damaged {
			must(t, os.WriteFile(path, data, 0o600))
			wantRefusal(t, s, path+" was ")
			must(t, os.Remove(path))
		}
		wantRefusal(t, s, path+" is missing")
		must(t, os.WriteFile(path, whole, 0o600))
	}
	if got, err := Verify(t.Context(), Options{Storage: s, Progress: func(Progress) {}}); err != nil || got.Keys != workers+1 {
		t.Fatalf("the repaired backup: %+v, %v", got, err)
	}
	must(t, os.Rename(s.path(m.Files[0].Name), s.path(m.Files[1].Name)))
	if more := wantRefusal(t, s, m.Files[0].Name); !strings.Contains(fmt.Sprint(more), m.Files[1].Name) {
		t.Fatalf("the second file is not named: %q", more)
	}
}

func TestManifestWithRightChecksum(t *testing.T) {
	for _, c := range []struct {
		want   string
		change func(*manifest)
	}{
		{"newer release", func(m *manifest) { m.Version = newestFormat + 1 }},
		{"malformed", func(m *manifest) { m.Files[0].Name = "../" + m.Files[0].Name }},
		{"malformed", func(m *manifest) { m.Files[0].Bytes = 1 << 40 }},
		{"what the manifest says", func(m *manifest) { m.Files[0].Keys++ }},
	} {
		s := folder(t.TempDir())
		m := sample(t, s)
		c.change(&m)
		must(t, writeManifest(t.Context(), s, m))
		wantRefusal(t, s, c.want)
	}
}

func TestOnlyUnfinishedBackupsAreRemoved(t *testing.T) {
	s := folder(t.TempDir())
	m := sample(t, s)
	if _, err := Create(t.Context(), Options{Storage: s}); !strings.Contains(fmt.Sprint(err), "already holds a backup") {
		t.Fatal(err)
	}
	must(t, os.Rename(s.path(manifestName), s.path("notes.zst")))
	must(t, removeUnfinished(t.Context(), s))
	if names, _ := s.list(t.Context(), ""); fmt.Sprint(names) != "[notes.zst]" {
		t.Fatalf("left: %q", names)
	}
	if commit(t.Context(), s, m) == nil {
		t.Fatal("a backup without its files got a manifest")
	}
}
