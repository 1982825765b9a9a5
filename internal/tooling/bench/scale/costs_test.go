package main

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

func TestBadCostPlansAreRefused(t *testing.T) {
	for _, args := range []string{"-clusters five", "-workloads del", "-clients sentinel,spread", "-rounds 0", "set"} {
		if _, err := parseCostPlan(strings.Fields(args)); err == nil {
			t.Errorf("%q was accepted", args)
		}
	}
}

func TestAllowancesAreChecked(t *testing.T) {
	if _, err := parseAllowances(allowancesText); err != nil {
		t.Error(err)
	}
	for _, line := range []string{"four set entries 2", "five set entries 2 why", "four del entries 2 why", "four set time 2 why", "four set entries NaN why"} {
		if _, err := parseAllowances(line); err == nil {
			t.Errorf("%q was accepted", line)
		}
	}
}

func TestLimits(t *testing.T) {
	allowed, err := parseAllowances("four mset entries 3 A reason.")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		row  costRow
		over int
	}{
		{costRow{"four", "get", 1000, costs{diskLeft: 1}, costs{diskLeft: 5}}, 0},
		{costRow{"four", "set", 1000, costs{entries: 1}, costs{entries: 1.25}}, 0},
		{costRow{"four", "set", 1000, costs{entries: 1}, costs{entries: 1.26}}, 1},
		{costRow{"four", "set", 1000, costs{entries: 0.02}, costs{entries: 0.04}}, 0},
		{costRow{"four", "get", 1000, costs{}, costs{entries: 1, diskLeft: 500, failures: 0.1, twoPhase: 1}}, 3},
		{costRow{"four", "mset", 1000, costs{entries: 1}, costs{entries: 3}}, 0},
		{costRow{"four", "mset", 1000, costs{entries: 1}, costs{entries: 3.1}}, 1},
		{costRow{"four", "mset", 1000, costs{peerCalls: 1}, costs{peerCalls: 3}}, 1},
		{costRow{"three", "mset", 1000, costs{entries: 1}, costs{entries: 3}}, 1},
	} {
		if got := c.row.excesses(allowed); len(got) != c.over {
			t.Errorf("%v: got %q, want %d lines", c.row, got, c.over)
		}
	}
}

func TestTypicalRound(t *testing.T) {
	rounds := []costs{
		{entries: 9, bytesWritten: 900, diskLeft: -300},
		{entries: 1, bytesWritten: 300, diskLeft: 300},
		{entries: 2, bytesWritten: 600, diskLeft: 600},
	}
	for operations, want := range map[int64][]float64{100: {2, 300, 300}, 1_000_000: {2, 600, 200}} {
		c := typical(rounds, operations)
		if got := []float64{c[entries], c[bytesWritten], c[diskLeft]}; !slices.Equal(got, want) {
			t.Errorf("%d operations: got %v, want %v", operations, got, want)
		}
	}
}

func TestDiskMeterCountsDeletedFilesButNoReservedSpace(t *testing.T) {
	dir := t.TempDir()
	meter := diskMeter{nodes: []*harness.Node{{Dir: dir}}}
	scanAfter := func(err error) {
		t.Helper()
		if err := errors.Join(err, meter.scan()); err != nil {
			t.Fatal(err)
		}
	}
	write := func(name string, used, reserved int) error {
		content := append(bytes.Repeat([]byte{0, 1}, used/2), make([]byte, reserved)...)
		return os.WriteFile(filepath.Join(dir, name), content, 0o600)
	}
	scanAfter(write("log", 1000, 99_000))
	scanAfter(write("table", 500, 0))
	scanAfter(write("log", 30_000, 70_000))
	scanAfter(os.Remove(filepath.Join(dir, "table")))
	if meter.written != 30_500 || meter.left != 30_000 {
		t.Errorf("%d bytes written and %d left", meter.written, meter.left)
	}
}
