package config

import (
	"fmt"
	"strings"

	"github.com/dustin/go-humanize"
)

// binaryUnits takes "MB" for "MiB", as memory is counted, for disks too.
var binaryUnits = strings.NewReplacer("kb", "kib", "mb", "mib", "gb", "gib", "tb", "tib", "pb", "pib")

// parseSize reads a whole number with a unit, as in "64MiB" or "1Gi", of up to 2^50 bytes.
// It refuses "1,5GiB" and "1G", which people mean in different ways.
func parseSize(s string) (int64, bool) {
	s = binaryUnits.Replace(strings.ToLower(strings.TrimSpace(s)))
	n, err := humanize.ParseBytes(s)
	hasUnit := strings.HasSuffix(s, "b") || strings.HasSuffix(s, "i")
	return int64(n), err == nil && hasUnit && !strings.ContainsAny(s, ".,") && n <= humanize.PiByte
}

// Size prints bytes in the largest unit that leaves a whole number, so that parseSize reads the same.
func Size(n int64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	for n > 0 && n%1024 == 0 && len(units) > 1 {
		n /= 1024
		units = units[1:]
	}
	return fmt.Sprintf("%d%s", n, units[0])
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
