package datadir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/node/config"
)

// TestDisk: a shortage that begins late stops replicas, one that flutters
// refuses and takes commands by turns, and one that never ends keeps a group
// from its clients.
func TestDisk(t *testing.T) {
	const total = 100 << 30
	d := NewDisk("/data", config.Space{Percent: 5}, slog.New(slog.DiscardHandler))
	var free int64
	var fault error
	d.statfs = func(string) (int64, int64, error) { return free, total, fault }
	const threshold = 5 << 30
	steps := []struct {
		free  int64
		fault error
		short bool
		next  time.Duration
	}{
		{free: total, next: pollEvery},
		{free: 2 * threshold, next: pollEvery},
		{free: 2*threshold - 1, next: pollFast},
		{free: threshold, next: pollFast},
		{free: threshold - 1, short: true, next: pollFast},
		{free: 0, short: true, next: pollFast},
		{free: total, fault: errors.New("gone"), short: true, next: pollEvery},
		{free: threshold + 1, short: true, next: pollFast},
		{free: threshold + threshold/hysteresis - 1, short: true, next: pollFast},
		{free: threshold + threshold/hysteresis, next: pollFast},
		{free: threshold, next: pollFast},
	}
	for i, s := range steps {
		free, fault = s.free, s.fault
		if next := d.Poll(); next != s.next || d.State().Short != s.short || fault == nil && (d.State().Free != free || d.State().Full != (free < StoreReserve)) {
			t.Fatalf("step %d, %d free: %+v, next look in %v", i, free, d.State(), next)
		}
		if text := d.Problem("host-a"); (text != "") != s.short || s.short && !strings.Contains(text, "host-a") {
			t.Errorf("step %d: problem %q", i, text)
		}
	}
}

// A disk that hangs keeps every group that this node leads from its clients until
// each has found out by itself; one that does not must not cost them their leaders.
func TestHangingDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := NewDisk("/data", config.Space{}, slog.New(slog.DiscardHandler))
		written, writes := make(chan error), 0
		d.ProbeWrite = func(string) error { writes++; return <-written }
		if d.State().Hangs || d.Problem("host-a") != "" {
			t.Error("hangs without a cause")
		}
		hung := 0
		d.Probe(func() { hung++ })
		written <- nil
		<-time.After(probeTimeout)
		if d.State().Hangs || hung > 0 {
			t.Error("hangs though it took a write at once")
		}
		d.Probe(func() { hung++ })
		d.Probe(func() { hung++ })
		<-time.After(probeTimeout)
		synctest.Wait()
		if !d.State().Hangs || writes != 2 || hung != 1 || !strings.Contains(d.Problem("host-a"), "the disk of host-a hangs") {
			t.Errorf("%+v after %d writes, told %d times, problem %q", d.State(), writes, hung, d.Problem("host-a"))
		}
		written <- nil
		synctest.Wait()
		if d.State().Hangs || d.Problem("host-a") != "" {
			t.Error("hangs though it has taken a write")
		}
	})
	dir := t.TempDir()
	if err := writeProbe(dir); err != nil {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
	if writeProbe(filepath.Join(dir, "gone")) == nil {
		t.Error("written to a directory that is not there")
	}
}

// A small disk, or a threshold below what the stores keep, must not stop the
// replicas before clients are refused.
func TestThresholdAboveTheStores(t *testing.T) {
	d := NewDisk("/data", config.Space{Bytes: 1}, slog.New(slog.DiscardHandler))
	d.statfs = func(string) (int64, int64, error) { return StoreReserve + storeMargin/2, 600 << 20, nil }
	if d.Poll(); !d.State().Short {
		t.Error("the stores would refuse before the clients are refused")
	}
	if free, total, err := NewDisk("", config.Space{}, nil).statfs(t.TempDir()); err != nil || free <= 0 || total < free {
		t.Errorf("of a real disk: %d of %d, %v", free, total, err)
	}
}
