package wave

// maxSkips is the most turns that a Backoff leaves out after a failure.
const maxSkips = 255

// Backoff leaves out a shortcut that keeps failing: for no turn after the first failure, and then
// for 1, 3, 7 turns and so on. The zero value has seen no failure.
type Backoff struct{ left, next int }

// Skip takes a turn, and says whether to leave the shortcut out.
func (b *Backoff) Skip() bool {
	if b.left == 0 {
		return false
	}
	b.left--
	return true
}

// Failed notes that the shortcut has cost time.
func (b *Backoff) Failed() {
	b.left = b.next
	b.next = min(2*b.next+1, maxSkips)
}

// Succeeded takes back one failure.
func (b *Backoff) Succeeded() { b.next /= 2 }
