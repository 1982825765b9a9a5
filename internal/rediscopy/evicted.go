package rediscopy

import (
	"context"
	"strings"
	"sync"
	"time"
)

// tally counts the elements that the destination has taken for a collection. It is safe for concurrent use.
type tally struct {
	mu       sync.Mutex
	added    int64
	expiring map[int64]int64 // how many of them, by Unix second
}

// add takes a number of new elements, and their fieldTimes if they have any.
func (t *tally) add(elements int64, times []int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.added += elements
	for _, at := range times {
		if at != noExpiry {
			t.expiring[at/1000]++
		}
	}
}

// left returns how many of them have certainly not expired.
func (t *tally) left() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	left := t.added
	now := time.Now().Unix()
	for second, fields := range t.expiring {
		if second <= now+1 { // The destination's clock may be ahead.
			left -= fields
		}
	}
	return left
}

// wasEvicted says whether the destination is a cache, and lacks elements that it has taken.
func (c copier) wasEvicted(ctx context.Context, k *key) (bool, error) {
	length, err := c.dst.do(ctx, lengthReads[k.kind], k.name).Int64()
	var info string
	if err == nil && length < k.written.left() {
		info, err = c.dst.do(ctx, "info", "memory").Text()
	}
	if declined(err) {
		return false, nil
	}
	// A volatile policy cannot have evicted the key, since its expiry is set last.
	return strings.Contains(info, "maxmemory_policy:allkeys"), err
}
