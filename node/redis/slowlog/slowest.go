package slowlog

import (
	"cmp"
	"slices"
	"time"
)

// On a busy node the ring turns over in seconds, long before anybody looks. So the slowest
// commands of each minute are also kept, for an hour. They take at most 4 MiB.
const (
	keptMinutes      = 60
	entriesPerMinute = 10
)

type minute struct {
	number  int64   // since the Unix epoch
	entries []Entry // slowest first
}

// slowest is indexed by the minute's number modulo its length.
type slowest [keptMinutes]minute

func minuteOf(t time.Time) int64 { return max(t.Unix(), 0) / 60 }

// add copies an entry if it is among the slowest of its minute.
func (s *slowest) add(e *Entry) {
	number := minuteOf(e.Time)
	m := &s[number%keptMinutes]
	if m.number != number {
		*m = minute{number: number}
	}
	if len(m.entries) == entriesPerMinute {
		if e.Duration <= m.entries[entriesPerMinute-1].Duration {
			return
		}
		m.entries = m.entries[:entriesPerMinute-1]
	}
	m.entries = append(m.entries, e.clone())
	slices.SortStableFunc(m.entries, func(a, b Entry) int { return cmp.Compare(b.Duration, a.Duration) })
}

// WithSlowest returns the entries of the ring, and the slowest of the last hour that have left it.
// The caller must not change their words.
func (l *Log) WithSlowest(now time.Time) []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := l.newest(l.length)
	oldestID := l.nextID - int64(l.length)
	for _, m := range l.slowest {
		for _, e := range m.entries {
			if e.ID < oldestID && minuteOf(now)-m.number < keptMinutes {
				all = append(all, e)
			}
		}
	}
	return all
}
