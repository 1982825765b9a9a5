package durable

import (
	"errors"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
)

func TestMkdirAllSyncsEveryNewEntry(t *testing.T) {
	root := t.TempDir()
	path := filepath.Join(root, "groups", "1")
	for _, want := range [][]string{
		{filepath.Dir(root), root, filepath.Dir(path)},
		{filepath.Dir(path)}, // the first call might have died before its last sync
	} {
		var synced []string
		err := mkdirAll(path, 0o750, func(dir string) error {
			synced = append(synced, dir)
			return Sync(dir)
		})
		if err != nil || !slices.Equal(synced, want) {
			t.Errorf("synced %q, %v; want %q", synced, err, want)
		}
	}
}

func TestMkdirAllErrors(t *testing.T) {
	root := t.TempDir()
	failing := func(err error) func(string) error { return func(string) error { return err } }
	if err := mkdirAll(root, 0o750, failing(syscall.EACCES)); err != nil {
		t.Errorf("an existing directory in an unreadable parent: %v", err)
	}
	for _, errno := range []error{syscall.EIO, syscall.EACCES} {
		if err := mkdirAll(filepath.Join(root, "new"), 0o750, failing(errno)); !errors.Is(err, errno) {
			t.Errorf("got %v, want %v", err, errno)
		}
	}
	file := filepath.Join(root, "file")
	if err := WriteFile(file, nil); err != nil {
		t.Fatal(err)
	}
	if err := MkdirAll(filepath.Join(file, "dir"), 0o750); !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("a file in the way: %v", err)
	}
}
