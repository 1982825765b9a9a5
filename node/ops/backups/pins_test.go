package backups

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group"
	"shardkv/internal/base/pins"
)

type countedRows struct {
	pinnedRows
	closed atomic.Int32
}

func (r *countedRows) Close() { r.closed.Add(1) }

func TestPinsAreLimitedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Service
		var rows countedRows
		for cut := range uint64(maxPins + 1) {
			if err := s.addPin(pinID{cut, 1}, pin{rows: &rows}); (err != nil) != (cut == maxPins) {
				t.Fatalf("pin %d: %v", cut, err)
			}
		}
		for range 3 {
			<-time.After(pinIdle - time.Second)
			if _, ok := s.pins.Renew(pinID{0, 1}); !ok {
				t.Fatal("a renewed pin has expired")
			}
		}
		if n := rows.closed.Load(); n != maxPins {
			t.Fatalf("%d pins are closed, want all but the renewed one", n)
		}
	})
}

func TestLastingPinsHaveTheirOwnLimit(t *testing.T) {
	var s Service
	defer s.pins.Close()
	var rows countedRows
	for cut := range uint64(maxLastingPins + 1) {
		err := s.addPin(pinID{cut, 1}, pin{rows: &rows, lasting: new(group.PinnedView)})
		if (err != nil) != (cut == maxLastingPins) {
			t.Fatalf("pin %d: %v", cut, err)
		}
	}
	if err := s.addPin(pinID{maxLastingPins, 1}, pin{rows: &rows}); err != nil {
		t.Fatalf("a plain backup is refused: %v", err)
	}
}

func TestCostlyPinsAreDropped(t *testing.T) {
	const size = 1 << 30
	for name, c := range map[string]struct {
		cost          pins.Cost
		spare         int64
		idle, dropped bool
	}{
		"overwritten, with room": {cost: pins.Cost{Size: size, Held: size}, spare: 1, idle: true},
		"overwritten, without":   {cost: pins.Cost{Size: size, Held: size / 8}, spare: -1, dropped: true},
		"quiet on a short disk":  {cost: pins.Cost{Size: size, Held: 1 << 20}, spare: -size},
		"flushed while in use":   {cost: pins.Cost{Size: size, Held: size, Deleted: size}, spare: size},
		"flushed while idle":     {cost: pins.Cost{Size: size, Held: size, Deleted: size}, spare: size, idle: true, dropped: true},
		"replaced by a snapshot": {cost: pins.Cost{Obsolete: true}, spare: size, dropped: true},
	} {
		if reason := whyDrop(c.cost, c.spare, c.idle); (reason != "") != c.dropped {
			t.Errorf("%s: the reason to drop it is %q", name, reason)
		}
	}
}

func TestAbandonedPinsAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var spare atomic.Int64
		spare.Store(1 << 40)
		s := Service{cfg: Config{SpareDisk: spare.Load, Log: slog.New(slog.DiscardHandler)}}
		add := func(cut uint64) {
			lease := &pinLease{cost: func() pins.Cost { return pins.Cost{Size: 1 << 30, Held: cheapPin} }}
			s.addLasting(pinID{cut, 1}, pin{rows: new(countedRows), lasting: new(group.PinnedView), lease: lease})
		}
		want := func(after time.Duration, left int) {
			t.Helper()
			<-time.After(after)
			if all := s.pins.All(); len(all) != left || left > 0 && all[pinID{0, 1}].lease == nil {
				t.Fatalf("%v are left, want %d with the first", all, left)
			}
		}
		for cut := range uint64(3 * maxAbandoned) { // A follower resumes the first cut, and dies during each next one.
			add(cut)
			<-time.After(time.Second)
			s.renewPin(pinID{0, 1}, false)
		}
		want(lastingIdle-time.Minute, maxAbandoned)
		want(2*time.Minute, 0)
		add(0)
		want(time.Minute, 1)
		spare.Store(0)
		want(2*pinCheck, 0)
	})
}

func TestAbandonedPinGivesWayToOneInUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var held atomic.Int64
		roomForOne := func() int64 { return cheapPin }
		s := Service{cfg: Config{SpareDisk: roomForOne, Log: slog.New(slog.DiscardHandler)}}
		defer s.pins.Close()
		inUse, abandoned := pinID{1, 1}, pinID{2, 1}
		for _, id := range []pinID{inUse, abandoned} { // They are checked in this order.
			lease := &pinLease{cost: func() pins.Cost { return pins.Cost{Held: held.Load()} }}
			s.addLasting(id, pin{rows: new(countedRows), lasting: new(group.PinnedView), lease: lease})
			<-time.After(pinCheck / 4)
		}
		<-time.After(pinIdle)
		s.renewPin(inUse, false)
		held.Store(cheapPin)
		<-time.After(2 * pinCheck)
		if all := s.pins.All(); len(all) != 1 || all[inUse].lease == nil {
			t.Errorf("%v are left, want only %v", all, inUse)
		}
	})
}

// If this fails, a follower that is restarted after large deletions copies everything again.
func TestDeletionsDropOnlyThePinOfAnIdleFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plenty := func() int64 { return 1 << 40 }
		s := Service{cfg: Config{SpareDisk: plenty, Log: slog.New(slog.DiscardHandler)}}
		defer s.pins.Close()
		id := pinID{1, 1}
		lease := &pinLease{cost: func() pins.Cost { return pins.Cost{Size: 1 << 30, Held: 1 << 29, Deleted: 1 << 29} }}
		s.addLasting(id, pin{rows: new(countedRows), lasting: new(group.PinnedView), lease: lease})
		<-time.After(lastingIdle - time.Minute)
		if len(s.pins.All()) != 1 {
			t.Fatal("the abandoned pin is dropped")
		}
		s.renewPin(id, true)
		<-time.After(2 * pinCheck)
		if why := s.whyLost(id); len(s.pins.All()) != 0 || !strings.Contains(why, "deleted rows") {
			t.Fatalf("%d idle pins are left: %s", len(s.pins.All()), why)
		}
	})
}
