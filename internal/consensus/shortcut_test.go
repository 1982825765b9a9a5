package consensus

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/export"
	"shardkv/internal/version"
)

// sizedMachine claims a size, which is unknown if negative.
type sizedMachine struct {
	*machine
	bytes int64
	slow  bool // its exports fail after 3 s
}

func (m sizedMachine) Export(w export.Writer) (Meta, error) {
	if !m.slow {
		return m.machine.Export(w)
	}
	m.exports.Add(1)
	pass(3 * time.Second)
	return Meta{}, errors.New("injected")
}

func (m sizedMachine) DataBytes() (int64, bool) { return m.bytes, m.bytes >= 0 }

// If this fails, a follower replays a bulk load that was flushed, or gets a snapshot that is dearer than the log.
func TestFollowerGetsTheCheaperOfLogAndSnapshot(t *testing.T) {
	t.Parallel()
	const entry = 10 << 10
	for name, c := range map[string]struct {
		entries       int
		data          int64
		empty, refuse bool
		slow, old     bool
		installs      int
	}{
		"away, little data":        {entries: 300, data: 1000, installs: 1},
		"away, much data":          {entries: 300, data: 200 * entry},
		"away, unknown data":       {entries: 300, data: -1},
		"away, short log":          {entries: 50, data: 1000},
		"away, the snapshot fails": {entries: 300, data: 1000, refuse: true},
		"away, it fails slowly":    {entries: 300, data: 1000, slow: true},
		"away, old version":        {entries: 300, data: 1000, old: true},
		"new, unknown data":        {entries: 300, data: -1, empty: true, installs: 1},
		"new, short log":           {entries: 50, data: 1000, empty: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				machines := map[string]*machine{}
				w.tune = func(conf *Config) {
					m := conf.Machine.(*machine)
					if c.refuse {
						m.refuse = errors.New("injected")
					}
					machines[conf.ID] = m
					conf.Machine = sizedMachine{m, c.data, c.slow}
					if c.old {
						conf.Version = func() version.Cluster { return version.LinkProbes - 1 }
					}
					conf.Bounds.SegmentBytes = 1 << 20
				}
				l := w.form("a", "b", "c")
				pass(time.Second)
				late := "d"
				if !c.empty {
					late = w.others(l)[0]
					w.stop(late)
				}
				for range c.entries {
					w.propose(l, strings.Repeat("x", entry))
				}
				pass(3 * time.Second)
				w.start(late)
				if err := l.AddNonvoter(t.Context(), late); err != nil {
					t.Fatal(err)
				}
				pass(5 * time.Second)
				w.propose(l, "after")
				w.until(time.Second, "whole state", func() bool { return len(machines[late].commands()) == c.entries+1 })
				if got := machines[late].installs; got != c.installs {
					t.Errorf("%d snapshots, want %d", got, c.installs)
				}
				if n := machines[l.c.ID].exports.Load(); n > 1 {
					t.Errorf("%d exports", n)
				}
			})
		})
	}
}
