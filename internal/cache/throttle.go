package cache

// stallAfter is how long, in ms, a group is throttled for others that free nothing.
const stallAfter = 500

// Throttle keeps a group with fresh keys from growing faster than the others make room.
// The zero value is ready.
type Throttle struct {
	lowest  int64 // the others' bytes since the cache has been crowded; 0 = it is not
	freedAt int64 // when that last fell
}

// Apply lowers the next grant of a group that has so many bytes. In a crowded cache its allowance
// rises by half of what the others free, unless they have stalled. now is a steady time in ms.
func (t *Throttle) Apply(last, next Grant, bytes, now int64) Grant {
	if next.Crowded == 0 {
		*t = Throttle{}
		return next
	}
	freed := max(0, t.lowest-next.Crowded)
	if t.lowest == 0 || freed > 0 {
		*t = Throttle{next.Crowded, now}
	}
	if now-t.freedAt < stallAfter {
		withoutHeadroom := bytes * headroomDivisor / (headroomDivisor + 1)
		next.Allowance = min(next.Allowance, max(last.Allowance, withoutHeadroom)+freed/2)
	}
	return next
}
