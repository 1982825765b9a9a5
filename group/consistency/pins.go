package consistency

import (
	"time"

	"shardkv/internal/base/pins"
	"shardkv/store"
)

const (
	// maxPins bounds the comparisons under way on a replica.
	maxPins = 8
	// PinWait is how long a caller may collect pins before it asks for hashes.
	PinWait = 15 * time.Second
	// pinAge is when an unused pin is released, because it holds disk space.
	pinAge = PinWait + 5*time.Second
)

var pinLimits = pins.Limits[string]{Idle: pinAge, Max: maxPins}

// pinnedView keeps a replica's rows readable until they are hashed.
type pinnedView struct {
	*store.View
	swept <-chan struct{} // closed once the view keeps deleted rows on disk
}
