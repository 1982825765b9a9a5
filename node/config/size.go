package config

import (
	"fmt"
	"strconv"
	"strings"
)

// units are what a size is given in, the longer suffix first where one ends
// another. "MB" is taken for "MiB", as memory is counted, for disks too.
var units = []struct {
	name  string
	bytes int64
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"B", 1}}

// parseSize reads a whole number with a unit, as in "64MB"; false if it is not
// one, or beyond 2^50 bytes.
func parseSize(s string) (int64, bool) {
	s = strings.ToUpper(s)
	for _, u := range units {
		digits, ok := strings.CutSuffix(s, strings.ToUpper(u.name))
		if !ok {
			digits, ok = strings.CutSuffix(s, strings.Replace(u.name, "i", "", 1))
		}
		if !ok && u.bytes > 1 { // as Kubernetes writes it
			digits, ok = strings.CutSuffix(s, strings.ToUpper(strings.TrimSuffix(u.name, "B")))
		}
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(strings.TrimSpace(digits), 10, 50)
		if err != nil || n > 1<<50/uint64(u.bytes) {
			return 0, false
		}
		return int64(n) * u.bytes, true
	}
	return 0, false
}

// Size prints bytes in the largest unit that leaves a whole number.
func Size(n int64) string {
	for _, u := range units {
		if n >= u.bytes && n%u.bytes == 0 {
			return fmt.Sprintf("%d%s", n/u.bytes, u.name)
		}
	}
	return fmt.Sprintf("%dB", n)
}

// Rate prints a rate as a file gives it.
func Rate(n int64) string {
	switch n {
	case AutoRate:
		return "auto"
	case Unlimited:
		return "unlimited"
	}
	return Size(n) + "/s"
}

// parseMemory reads a key of the memory table.
func parseMemory(s string) (int64, error) {
	n, ok := parseSize(s)
	if !ok {
		return 0, fmt.Errorf(`%q is no size: want bytes with a unit, as in "64MiB"`, clip(s))
	}
	return n, nil
}

// parseRate reads migration.pull_rate.
func parseRate(s string) (int64, error) {
	switch strings.ToLower(s) {
	case "auto":
		return AutoRate, nil
	case "unlimited":
		return Unlimited, nil
	}
	digits, perSecond := strings.CutSuffix(strings.ToLower(s), "/s")
	n, ok := parseSize(digits)
	bits := strings.HasSuffix(s, "b/s") && s != strings.ToLower(s) // "Mb/s" means megabits
	if !ok || !perSecond || bits || n == 0 {
		return 0, fmt.Errorf(`%q is not a rate: want "auto", "unlimited" or as in "12MiB/s"`, clip(s))
	}
	return n, nil
}
