// Package timespan reads durations as people write them.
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
