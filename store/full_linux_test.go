//go:build root

package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"shardkv/internal/base/durable"
	"shardkv/internal/tooling/storetest"
)

// TestFullBetweenSamples: others fill the disk just after a commit found plenty.
// Large batches are refused at once, small ones soon, and both are taken again
// once there is room.
func TestFullBetweenSamples(t *testing.T) {
	dir := storetest.Tmpfs(t, 160<<20)
	conf := Config{Dir: dir, ReserveBytes: 16 << 20}
	s, err := Open(conf)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	index := uint64(0)
	commit := func(bytes int) error {
		b := s.Begin()
		defer b.Discard()
		for at := 0; at < bytes; at += 256 << 10 {
			b.Put(fmt.Appendf(nil, "r%d", at), noise(1, min(bytes, 256<<10)))
		}
		err := b.Commit(testMeta(index + 1))
		if err == nil {
			index++
		} else if !errors.Is(err, ErrFull) {
			t.Fatal(err)
		}
		return err
	}
	if err := commit(10); err != nil {
		t.Fatal(err)
	}
	free, _, err := durable.Space(dir)
	if err != nil {
		t.Fatal(err)
	}
	ballast, err := os.Create(filepath.Join(dir, "ballast"))
	if err != nil {
		t.Fatal(err)
	}
	defer ballast.Close()
	if err := syscall.Fallocate(int(ballast.Fd()), 0, 0, free-conf.ReserveBytes/2); err != nil {
		t.Fatal(err)
	}
	if err := commit(2 * sampleBytes); err == nil {
		t.Error("a large batch is taken though the disk is full")
	}
	if err := commit(10); err == nil {
		t.Error("a small batch is taken after a large one found the disk full")
	}
	if err := ballast.Truncate(0); err != nil {
		t.Fatal(err)
	}
	if err := commit(10); err != nil {
		t.Fatalf("with room: %v", err)
	}
	if err := syscall.Fallocate(int(ballast.Fd()), 0, 0, free-conf.ReserveBytes/2); err != nil {
		t.Fatal(err)
	}
	await(t, "a small batch is refused", func() bool { return commit(10) != nil })
	if err := ballast.Truncate(0); err != nil {
		t.Fatal(err)
	}
	if err := commit(2 * sampleBytes); err != nil {
		t.Fatalf("with room: %v", err)
	}
}

// TestOpenFull: a store that was killed on a disk that is full now says so, and
// opens once there is room.
func TestOpenFull(t *testing.T) {
	s := open(t, t.TempDir())
	for i := range uint64(4) {
		b := s.Begin()
		b.Put(fmt.Appendf(nil, "r%d", i), noise(i, 1<<20-1))
		if err := b.Commit(testMeta(i + 1)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	dir := storetest.Tmpfs(t, 12<<20)
	copyTree(t, s.conf.Dir, dir)
	free, _, err := durable.Space(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "ballast"), make([]byte, free-minReserve/2), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(config(dir)); !errors.Is(err, ErrFull) {
		t.Fatalf("open: %v, want ErrFull", err)
	}
	if err := syscall.Mount("", dir, "", syscall.MS_REMOUNT, "size=192m"); err != nil {
		t.Fatal(err)
	}
	got, err := Open(config(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer got.Close()
	if m := got.Meta(); m.Index != 4 {
		t.Errorf("meta %+v", m)
	}
	if _, err := os.Stat(filepath.Join(dir, lockFile)); err != nil {
		t.Error(err)
	}
}
