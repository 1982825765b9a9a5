package archive

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/base/timespan"
)

// At chooses among restore points. The zero value accepts only a single one.
type At struct {
	given  bool
	latest bool
	future bool
	time   time.Time
}

// ParseAt reads a time in RFC 3339, an age before now, or "latest".
func ParseAt(text string, now time.Time) (At, error) {
	if text == "latest" {
		return At{given: true, latest: true}, nil
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return At{given: true, future: t.After(now), time: t}, nil
	}
	if age, err := timespan.Parse(text); err == nil && age >= 0 {
		return At{given: true, time: now.Add(-age)}, nil
	}
	return At{}, errors.New("want a time such as 2026-03-01T14:03:00Z, an age such as 10m or 36h, or latest")
}

// choose returns the newest of some points, oldest first, that is not after the time.
func (a At) choose(points []Point) (Point, error) {
	oldest, newest := points[0], points[len(points)-1]
	if !a.given && len(points) > 1 {
		return Point{}, fmt.Errorf("there are %d restore points from %s to %s, and the newest may hold the mistake: "+
			"choose one with --at TIME, --at 10m or --at latest; `shardkv backup list` shows them", len(points), exactTime(oldest.Time), exactTime(newest.Time))
	}
	if !a.given || a.latest {
		return newest, nil
	}
	isPlain := len(points) == 1 && newest.number == 0
	if isPlain && a.time.Equal(newest.Time.Truncate(time.Second)) { // as its time is printed
		return newest, nil
	}
	for _, p := range slices.Backward(points) {
		if !p.Time.After(a.time) {
			return p, nil
		}
	}
	return Point{}, fmt.Errorf("no restore point is as old as %s: the oldest is --at %s", exactTime(a.time), exactTime(oldest.Time))
}

// exactTime formats the time of a point so that ParseAt chooses that point.
func exactTime(t time.Time) string {
	return t.UTC().Format(TimeLayout)
}
