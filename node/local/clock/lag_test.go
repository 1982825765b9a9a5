package clock

import (
	"testing"

	"shardkv/internal/kv"
)

func TestHostThatLagsAcceptsPastExpiries(t *testing.T) {
	const wall = 1_000_000_000
	for name, c := range map[string]struct {
		othersAhead, logAhead int64
		refused               bool
	}{
		"this host lags":           {5000, 5000, false},
		"log time is ahead of all": {0, 5000, true},
		"both":                     {5000, 60_000, true},
		"this host is ahead":       {-5000, 0, false},
		"the others are far ahead": {60_000, 60_000, true},
	} {
		s := NewSteady(func() int64 { return wall })
		s.noteLag(c.othersAhead, c.othersAhead)
		clocks := kv.Clocks{Log: wall + c.logAhead, Wall: s.Earliest()}
		load := kv.LoadCommand(0, []byte("k"), kv.String, clocks.Log-1, true, [][][]byte{{[]byte("v")}})
		if got := clocks.Refuses(load); got != c.refused {
			t.Errorf("%s: refused is %v, want %v", name, got, c.refused)
		}
	}
}

func TestLagIsKeptWhileANodeIsDown(t *testing.T) {
	s := NewSteady(func() int64 { return 1 })
	s.noteLag(-8000, -8000)
	if got := s.noteLag(-8000, 0); got != -8000 {
		t.Errorf("the lag of a fast host with one other is %d", got)
	}
}
