package txn

// A plain write that meets a reservation becomes a transaction, and reserves its keys in turn. On busy
// keys these form a lock convoy, which outlasts its cause. So a busy table is drained
// now and then: plain writes to reserved keys must wait for a moment, rather than queue.

const (
	// drainEvery is the least number of requests between two such moments, for each attempt in the table.
	drainEvery = 8
	// drainGap is the least time between them, in ms.
	drainGap = 1000
	// maxDrain bounds one, in ms, since the other writes of a batch wait too.
	maxDrain = 100
)

// convoy times the drains. It covers the whole table, since a convoy passes from key to key.
type convoy struct {
	requests   int   // that were not alone in the table, since it began to drain
	drainLeft  int   // the drain ends early after so many more requests
	drainUntil int64 // the latest end of the drain
}

// next returns the state after a request, with which the table holds so many attempts.
func (c convoy) next(attempts int, now int64) convoy {
	if attempts > 1 {
		c.requests++
	}
	c.drainLeft = max(c.drainLeft-1, 0)
	if c.requests < drainEvery*attempts || now < c.drainUntil+drainGap {
		return c
	}
	// Each node in the table may have another batch of refused writes.
	return convoy{drainLeft: 2 * attempts, drainUntil: now + maxDrain}
}

// Draining says whether a plain write to a reserved key should try again, rather than queue.
func (t *Reservations) Draining(now int64) bool {
	return t.convoy.drainLeft > 0 && now < t.convoy.drainUntil
}
