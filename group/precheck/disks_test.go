package precheck

import (
	"strings"
	"testing"
	"time"
)

// The group is short while one of its voters is, and a moment longer if that
// one falls silent.
func TestShortVoters(t *testing.T) {
	var s Disks
	now := time.Unix(1000, 0)
	some, few, none := Disk{Free: 9}, Disk{Free: 3, Short: true}, Disk{Free: 1, Short: true, Full: true}
	for i, step := range []struct {
		heard map[string]Disk
		after time.Duration
		want  string
		full  int
	}{
		{heard: map[string]Disk{"b": some, "c": some}},
		{heard: map[string]Disk{"b": some, "c": few}, want: "c"},
		{heard: map[string]Disk{"b": few, "c": few}, want: "b"},
		{heard: map[string]Disk{"b": few, "c": none}, want: "c", full: 1},
		{heard: map[string]Disk{"b": none, "c": none}, want: "b", full: 2},
		{heard: map[string]Disk{"b": few}, want: "c", full: 1},
		{heard: map[string]Disk{"c": some}, after: lastWord - 1, want: "b"},
		{heard: map[string]Disk{"c": some}, after: 2},
	} {
		now = now.Add(step.after)
		o := s.take(step.heard, 3, now)
		if o.server != step.want || o.short != (step.want != "") || o.full != step.full || o.voters != 3 {
			t.Errorf("step %d: %+v", i, o)
		}
	}
	s.take(map[string]Disk{"b": none}, 3, now)
	s.Forget()
	if o := s.take(nil, 3, now); o.short || o.full > 0 {
		t.Error("what was heard in another term counts")
	}
}

// TestShortage: who is refused what, by the disks of the leader a and its voters.
func TestShortage(t *testing.T) {
	some, few, none := Disk{Free: 9 << 20}, Disk{Free: 3 << 20, Short: true}, Disk{Free: 1 << 20, Short: true, Full: true}
	for name, c := range map[string]struct {
		own, b, c Disk
		stuck     bool
		want      string // whose disk is named
		all       bool
	}{
		"room":                   {own: some, b: some, c: some},
		"leader short":           {own: few, b: some, c: some, want: "a, 3 MiB"},
		"voter short":            {own: some, b: few, c: some, want: "b, 3 MiB"},
		"voter full":             {own: some, b: some, c: none, want: "c, 1 MiB"},
		"two full":               {own: some, b: none, c: none, want: "b, 1 MiB", all: true},
		"leader full":            {own: none, b: some, c: some, want: "a, 1 MiB", all: true},
		"leader stuck":           {own: some, b: some, c: some, stuck: true, want: "a, 9 MiB", all: true},
		"leader and voter short": {own: few, b: few, c: some, want: "a, 3 MiB"},
	} {
		s := Disks{Self: "a", Own: func() Disk { return c.own }, Name: func(server string) string { return server }}
		s.SetStuck(c.stuck)
		s.Hear(map[string]Disk{"b": c.b, "c": c.c}, 3)
		text, all := s.Shortage()
		if want := "disk space is short on " + c.want; c.want == "" && text != "" || !strings.HasPrefix(text, want) && c.want != "" || all != c.all {
			t.Errorf("%s: %q, all %v", name, text, all)
		}
	}
}
