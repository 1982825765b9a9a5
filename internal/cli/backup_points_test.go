package cli

import (
	"strings"
	"testing"
	"time"

	"shardkv/internal/backup/archive"
)

func TestMassDeletionStandsOut(t *testing.T) {
	var points []archive.Point
	for i, keys := range []int64{4000, 5000, 4990, 0, 0} {
		at := time.Date(2026, 3, 2, 14, i, 0, 120e6, time.UTC)
		points = append(points, archive.Point{Time: at, Keys: keys, StoredBytes: keys, Full: i == 0})
	}
	const want = `TIME                      KIND        KEYS  CHANGE   STORED
2026-03-02T14:00:00.120Z  full       4,000       -  3.9 KiB
2026-03-02T14:01:00.120Z  increment  5,000  +1,000  4.9 KiB
2026-03-02T14:02:00.120Z  increment  4,990     -10  4.9 KiB
2026-03-02T14:03:00.120Z  increment      0  -4,990      0 B  <- 100% fewer keys
2026-03-02T14:04:00.120Z  increment      0       -      0 B
`
	if got := pointsTable(points, func(archive.Point) bool { return false }); got != want {
		t.Fatalf("got:\n%swant:\n%s", got, want)
	}
}

func TestStandbyLogsProgressOnlyOfSlowPoints(t *testing.T) {
	var log strings.Builder
	now := time.Unix(1, 0)
	c := &command{stderr: &log, now: func() time.Time { return now }}
	bar := &backupProgress{c: c, terminal: newProgress(&log)}
	apply := func(takes time.Duration) {
		bar.showIfSlow(archive.Progress{Phase: "applying", Total: 2})
		now = now.Add(takes)
		bar.showIfSlow(archive.Progress{Phase: "applying", Done: 1, Total: 2})
		bar.note("applied")
	}
	for range 4 {
		apply(backupLogInterval / 2)
	}
	apply(backupLogInterval)
	if got, want := log.String(), strings.Repeat("applied\n", 4)+"applying 0 B, 50%\napplied\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
