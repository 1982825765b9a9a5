//go:build !linux && !darwin

package clock

import "time"

// suspended is unknown here, so a suspension counts as a jump.
func suspended() time.Duration { return 0 }
