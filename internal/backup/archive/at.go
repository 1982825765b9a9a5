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
	time   time.Time // with latest, the present
	local  bool      // the text has no zone
}

// The layouts without a zone. Each also takes fractions of a second.
var (
	dateLayouts  = []string{"2006-01-02 15:04", time.DateTime, "2006-01-02T15:04", "2006-01-02T15:04:05"}
	clockLayouts = []string{"15:04", time.TimeOnly}
)

// ParseAt reads a time, an age before now, or "latest". A time without a zone has that of now,
// and one without a date is the last such time before now.
func ParseAt(text string, now time.Time) (At, error) {
	if text == "latest" {
		return At{given: true, latest: true, time: now}, nil
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return At{given: true, future: t.After(now), time: t}, nil
	}
	if age, err := timespan.Parse(text); err == nil && age >= 0 {
		return At{given: true, time: now.Add(-age)}, nil
	}
	if t, ok := parseLocal(text, now); ok {
		return At{given: true, future: t.After(now), time: t, local: true}, nil
	}
	return At{}, errors.New(`want a time such as 14:03, "2026-03-01 14:03" or 2026-03-01T14:03:00Z, an age such as 10m or 36h, or latest`)
}

func parseLocal(text string, now time.Time) (time.Time, bool) {
	for _, layout := range dateLayouts {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t, true
		}
	}
	for _, layout := range clockLayouts {
		if clock, err := time.Parse(layout, text); err == nil {
			t := time.Date(now.Year(), now.Month(), now.Day(), clock.Hour(), clock.Minute(), clock.Second(), clock.Nanosecond(), now.Location())
			if t.After(now) {
				t = t.AddDate(0, 0, -1)
			}
			return t, true
		}
	}
	return time.Time{}, false
}

// assumption returns the line that says how a time without a zone was read, or "".
func (a At) assumption() string {
	if !a.local {
		return ""
	}
	return fmt.Sprintf("--at is read in this host's time zone: %s, which is %s", a.time.Format("2006-01-02 15:04:05 MST (-07:00)"), exactTime(a.time))
}

// warning returns what is doubtful about the choice of a point, or "". A point is too old if three
// more were to be expected before the time, or if an hour is missing.
func (a At) warning(chosen Point, points []Point) string {
	if a.future {
		return fmt.Sprintf("--at %s lies in the future, so the chosen point may hold the mistake: check the time zone", exactTime(a.time))
	}
	gap := a.time.Sub(chosen.Time)
	if !a.given || gap <= min(max(3*usualInterval(points), time.Minute), time.Hour) {
		return ""
	}
	return fmt.Sprintf("the point of %s is %s older than --at asks for, and lacks all later writes: see `shardkv backup list`",
		exactTime(chosen.Time), timespan.Format(gap))
}

// usualInterval returns the median time between points, or 0 for a single one.
func usualInterval(points []Point) time.Duration {
	if len(points) < 2 {
		return 0
	}
	var intervals []time.Duration
	for i := 1; i < len(points); i++ {
		intervals = append(intervals, points[i].Time.Sub(points[i-1].Time))
	}
	slices.Sort(intervals)
	return intervals[(len(intervals)-1)/2]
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
	for _, p := range slices.Backward(points) { // A wrong clock may have dated it after later points.
		if p.Time.Equal(a.time) {
			return p, nil
		}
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
