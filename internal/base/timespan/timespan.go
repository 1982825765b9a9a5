// Package timespan reads and prints durations as people write them.
package timespan

import (
	"strconv"
	"strings"
	"time"
)

// Parse is time.ParseDuration that also takes whole days in front, as in "1d" or "2d12h".
func Parse(text string) (time.Duration, error) {
	digits, rest, found := strings.Cut(text, "d")
	days, err := strconv.ParseUint(digits, 10, 16)
	if !found || err != nil {
		return time.ParseDuration(text)
	}
	return time.ParseDuration(strconv.FormatUint(24*days, 10) + "h" + rest)
}

// Format rounds a duration to its two largest units, as in "72h0m" or "1m30s".
func Format(d time.Duration) string {
	if d < time.Hour {
		return d.Round(time.Second).String()
	}
	return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
}
