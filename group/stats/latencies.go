package stats

import (
	"sync/atomic"
	"time"

	"shardkv/migrate/pace"
)

// Latencies counts client commands by how long they took at this leader. Pulls go by
// it, which must not disturb them.
type Latencies [pace.Buckets]atomic.Uint64

// Since counts n commands that began together.
func (c *Latencies) Since(start time.Time, n int) { c[pace.Bucket(time.Since(start))].Add(uint64(n)) }

// Read returns the counts so far.
func (c *Latencies) Read() (l pace.Latencies) {
	for i := range c {
		l[i] = c[i].Load()
	}
	return l
}
