package archive

import (
	"strings"
	"testing"
	"time"
)

func TestAtWithoutZone(t *testing.T) {
	now := time.Date(2026, 3, 2, 9, 0, 0, 0, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"08:30": "2026-03-02T07:30:00.000Z", "14:03": "2026-03-01T13:03:00.000Z", "8:30:15.5": "2026-03-02T07:30:15.500Z",
		"2026-03-01 14:03": "2026-03-01T13:03:00.000Z", "2026-03-01T14:03:07": "2026-03-01T13:03:07.000Z",
	} {
		at, err := ParseAt(text, now)
		if line := at.assumption(); err != nil || !strings.Contains(line, "CET (+01:00)") || !strings.HasSuffix(line, want) {
			t.Errorf("%s: %q, %v", text, line, err)
		}
	}
}

func TestOldPointDrawsAWarning(t *testing.T) {
	now := time.Now()
	var points []Point
	for minutes := range 5 {
		points = append(points, Point{Time: now.Add(time.Duration(minutes-4)*time.Minute - 72*time.Hour), number: 1})
	}
	for text, want := range map[string]string{"10m": "71h50m older", "latest": "72h0m older", "71h58m": "", "72h2m30s": ""} {
		at, err := ParseAt(text, now)
		must(t, err)
		chosen, err := at.choose(points)
		if got := at.warning(chosen, points); err != nil || !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("--at %s: %q, %v", text, got, err)
		}
	}
}
