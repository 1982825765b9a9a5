//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/chaos/netns"
	"shardkv/internal/tooling/harness"
)

const (
	copyClients = 4
	copyKbit    = 32_000           // of the link to the receiver: 4 MB/s
	copyTries   = 3                // to see one before it has gone through
	logFillers  = 8                // values of 32 KiB between two looks at the logs
	copyBound   = 90 * time.Second // for a copy to get that far; elections and failed tries are part of it
)

// TestCopiesBrokenOff gives one node after the other a copy of its group over a
// link that makes it last, and kills the receiver, or the sender, at 10, 50 and
// 90 % of it (in the short form each once): a node that was away until the logs
// were cut, and one whose disk was lost. The next copy goes through, the node is a
// voter again, and holds the same as the others.
func TestCopiesBrokenOff(t *testing.T) {
	t.Parallel()
	seed := firstSeed(t)
	bin, err := harness.FailpointBinary() // keeps a short log
	must(t, err)
	s := newSmall(t, bin, harness.Three(1))
	size := form(8, 100) << 20
	b := ballastOf("copied", seed, size)
	must(t, b.write(s.members))
	s.work("", copyClients, seed, s.members...)
	breaks := []copyBreak{{false, true, []int64{50}}, {true, false, []int64{10, 90}}}
	if long() {
		all := []int64{10, 50, 90}
		breaks = []copyBreak{{false, true, all}, {true, false, all}, {true, true, all}, {false, false, all}}
	}
	for i, k := range breaks {
		s.brokenOff(s.members[i%len(s.members)], b, k)
	}
	must(t, s.awaitCopies(len(breaks)))
	s.verdict()
	for _, m := range s.members {
		if err := b.there(m); err != nil {
			t.Error(err)
		}
	}
}

// awaitCopies waits until the logs tell of so many installed snapshots. A replica tells of
// one only after it has begun to answer from it.
func (s *small) awaitCopies(want int) error {
	return harness.Await(copyBound, func(context.Context) error {
		happened, _ := s.logs()
		if installed := happened[told["snapshot installed"]]; installed < want {
			return fmt.Errorf("%d snapshots were installed, want %d at least", installed, want)
		}
		return nil
	})
}

// copyBreak says why a copy is made, who is killed while it is, and when.
type copyBreak struct {
	wiped    bool // else the node was away until the logs were cut
	receiver bool // else the sender
	percent  []int64
}

func (k copyBreak) String() string {
	why, who := "was away", "the sender"
	if k.wiped {
		why = "was wiped"
	}
	if k.receiver {
		who = "the receiver"
	}
	return fmt.Sprintf("the receiver %s, %s is killed", why, who)
}

// brokenOff has a node need a copy, and breaks that off again and again.
func (s *small) brokenOff(m *member, b ballast, k copyBreak) {
	s.t.Helper()
	for _, other := range s.members {
		if other != m {
			must(s.t, s.net.Narrow(other.link, []*netns.Node{m.link}, copyKbit))
		}
	}
	at := s.needsCopy(m, b, k.wiped)
	for _, percent := range k.percent {
		got := s.received(m, b.bytes()*percent/100, at)
		for try := 1; got == 0; try++ { // it went through unseen: the machine is busy
			if try == copyTries {
				s.t.Fatalf("%v: %d copies went through before %d %% of them was seen", k, try, percent)
			}
			at = s.needsCopy(m, b, k.wiped)
			got = s.received(m, b.bytes()*percent/100, at)
		}
		victim := m
		if !k.receiver {
			if victim = s.leaderOf(s.t.Context(), 1); victim == nil {
				s.t.Fatal("group 1 has no leader")
			}
		}
		must(s.t, victim.down())
		s.note("%v: %s, after %d of %d bytes", k, victim.Name, got, b.bytes())
		must(s.t, victim.up())
	}
	start := time.Now()
	must(s.t, harness.Await(copyBound, func(ctx context.Context) error { return s.caught(ctx, m, at) }))
	s.note("%v: whole %v after the last kill", k, time.Since(start).Round(time.Millisecond))
	for _, other := range s.members {
		if other != m {
			must(s.t, s.net.Unthrottle(other.link))
		}
	}
}

// needsCopy restarts a node with an empty disk, or after the others have cut from
// their logs what it would need next. It returns an index that it has reached once
// the copy is installed, and not before.
func (s *small) needsCopy(m *member, b ballast, wiped bool) (at uint64) {
	s.t.Helper()
	must(s.t, m.down())
	for _, other := range s.members {
		if other != m {
			must(s.t, harness.Await(copyBound, s.writes(other)))
		}
	}
	at = s.applied(1)
	if wiped {
		must(s.t, emptied(m.Dir))
	} else {
		must(s.t, s.logsCut(m, b.tag, at))
	}
	must(s.t, m.up())
	return at
}

// received waits until the node has written so much of a copy of group 1, and
// returns how much; 0 if it has caught up.
func (s *small) received(m *member, want int64, at uint64) (got int64) {
	s.t.Helper()
	must(s.t, harness.Await(copyBound, func(ctx context.Context) error {
		got = incomingBytes(m)
		if got == 0 && s.caught(ctx, m, at) == nil {
			return nil
		}
		if got < want {
			return fmt.Errorf("%s has received %d of %d bytes", m.Name, got, want)
		}
		return nil
	}))
	return got
}

// incomingBytes returns the size of the tables of group 1 that are newer than the rows in use.
func incomingBytes(m *member) (bytes int64) {
	rows := filepath.Join(m.Dir, "groups", "1", "rows")
	current, _ := os.ReadFile(filepath.Join(rows, "CURRENT"))
	tables, _ := filepath.Glob(filepath.Join(rows, "*", "*.sst"))
	for _, table := range tables {
		info, err := os.Stat(table)
		if err == nil && filepath.Base(filepath.Dir(table)) > strings.TrimSpace(string(current)) {
			bytes += info.Size()
		}
	}
	return bytes
}

// caught returns nil if the node's replica of group 1 is a live voter that has
// reached an index.
func (s *small) caught(ctx context.Context, m *member, at uint64) error {
	if err := s.wholeAgain(ctx, m); err != nil {
		return err
	}
	st, err := s.status(ctx)
	if err != nil {
		return err
	}
	for _, r := range st.Groups[0].Servers {
		if r.Node == m.Name && r.Applied < at {
			return fmt.Errorf("%s stands at index %d, before %d", m.Name, r.Applied, at)
		}
	}
	return nil
}

// logsCut writes keys of group 1, which the tag makes, until the nodes that run
// keep nothing any more of what another one, which is down and whose log ends
// there, would need next.
func (s *small) logsCut(m *member, tag string, end uint64) error {
	var others []*member
	for _, other := range s.members {
		if other.usable() && slices.Contains(other.Groups, 1) {
			others = append(others, other)
		}
	}
	n := 0
	return harness.Await(copyBound, func(context.Context) error {
		for _, other := range others {
			conn := &harness.Client{Addr: other.view().Client}
			for range logFillers {
				_, _, _ = conn.Do("SET", fmt.Sprintf("{%s}filler%d", tag, n%8), fmt.Sprintf("%032768d", n))
				n++
			}
			conn.Close()
		}
		for _, other := range others {
			if begins := logBegins(other); begins <= end {
				return fmt.Errorf("the log of %s begins at %d, that of %s may end at %d", other.Name, begins, m.Name, end)
			}
		}
		return nil
	})
}

// logBegins is the index at which the first segment of a node's log of group 1
// begins, by the names of the files; 0 if that is not known.
func logBegins(m *member) (index uint64) {
	segments, err := filepath.Glob(filepath.Join(m.Dir, "groups", "1", "raft", "log", "*.wal"))
	if err != nil || len(segments) == 0 {
		return 0
	}
	digits, _, _ := strings.Cut(filepath.Base(slices.Min(segments)), "-")
	index, _ = strconv.ParseUint(digits, 10, 64)
	return index
}
