package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"testing"
	"time"
)

func TestScrubPaced(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	for i := range uint64(8) {
		b := s.Begin()
		value := make([]byte, 600<<10)
		rand.Read(value) // the pace counts compressed bytes
		b.Put(fmt.Appendf(nil, "r%d", i), value)
		if err := b.Commit(testMeta(i + 1)); err != nil {
			t.Fatal(err)
		}
	}
	flush(t, s)
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.scrubOnce(ctx, 1) }() // one byte a second: it waits after the first step
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if err := s.scrubOnce(t.Context(), math.MaxInt64); err != nil {
		t.Fatal(err)
	}
	other := open(t, t.TempDir())
	apply(t, other, 0, 30, every(3))
	go func() { done <- s.scrubOnce(t.Context(), 1) }()
	if err := s.Install(exported(t, other)); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil && !errors.Is(err, ErrReplaced) {
		t.Fatalf("rows replaced: %v", err)
	}
}

// scrubBound is how long the first round of a small store may be waited for, on a
// busy machine.
const scrubBound = scrubSoon + 30*time.Second

// TestScrubSoon: without it a damaged block that nobody reads is met an hour
// after the start, or when another replica is damaged too.
func TestScrubSoon(t *testing.T) {
	t.Parallel()
	s, _ := damagedBlock(t)
	ctx, cancel := context.WithTimeout(t.Context(), scrubBound)
	defer cancel()
	if err := s.Scrub(ctx, func() { t.Error("a damaged store counts as whole") }); !errors.Is(err, ErrDamaged) {
		t.Fatalf("scrub: %v, want ErrDamaged", err)
	}
}

func TestScrubTells(t *testing.T) {
	t.Parallel()
	s := open(t, t.TempDir())
	apply(t, s, 0, 400, every(3))
	flush(t, s)
	ctx, cancel := context.WithTimeout(t.Context(), scrubBound)
	defer cancel()
	told := false
	if err := s.Scrub(ctx, func() { told = true; cancel() }); err != nil || !told {
		t.Fatalf("scrub: %v, told of a round: %v", err, told)
	}
}
