package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/durable"
)

// TestLook: a look is believed while it showed plenty, not for long, and for few
// bytes.
func TestLook(t *testing.T) {
	const reserve = 64 << 20
	now := time.Now()
	for _, c := range []struct {
		free        int64
		used, bytes int64
		age         time.Duration
		want        bool
	}{
		{2 * reserve, 0, lookBytes, lookAge - 1, true},
		{2*reserve - 1, 0, 1, 0, false},
		{2 * reserve, 0, lookBytes + 1, 0, false},
		{2 * reserve, lookBytes - 9, 10, 0, false},
		{2 * reserve, 0, 1, lookAge, false},
	} {
		l := look{at: now.Add(-c.age), free: c.free, used: c.used}
		if l.holds(reserve, c.bytes, now) != c.want {
			t.Errorf("%+v: want %v", c, c.want)
		}
	}
	if (look{}).holds(minReserve, 0, now) {
		t.Error("what was never looked at is believed")
	}
}

// TestFullBetweenLooks: others fill the disk just after a commit found plenty.
// Large batches are refused at once, small ones soon, and both are taken again
// once there is room.
func TestFullBetweenLooks(t *testing.T) {
	dir := tmpfs(t, 160<<20)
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
	if err := commit(2 * lookBytes); err == nil {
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
	if err := commit(2 * lookBytes); err != nil {
		t.Fatalf("with room: %v", err)
	}
}
