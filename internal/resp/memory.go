package resp

import "errors"

// Memory is where a Reader takes the buffers for large commands from. A command is
// counted until the next call of Next.
type Memory interface {
	// Grow takes bytes, and says whether it did. With wait it fails only if the connection ends.
	Grow(bytes int64, wait bool) bool
	// Change counts bytes that are in use already, or gives them back if negative.
	Change(bytes int64)
	// Arrived notes that Next has read from the connection.
	Arrived()
	// Progress notes that a large command is still arriving.
	Progress()
}

// What an argument takes beside its bytes: as a span and as a slice, and with its framing.
const (
	argMemory  = 40
	wordMemory = argMemory + 16
)

var errNoMemory = errors.New("no memory for the command")

// CountIn makes the Reader take its memory from m.
func (r *Reader) CountIn(m Memory) { r.memory = m }

// Limit makes the Reader skip a command that would take more than so much memory, and hand out
// a refusal in its place. One that fits a batch always passes.
func (r *Reader) Limit(bytes int64, refusal string) {
	r.most, r.tooLarge = max(bytes, BatchBytes), refusal
}

// applyLimit judges the command under way. The limit is right only once those before it are executed.
func (r *Reader) applyLimit() {
	if p := &r.parse; p.args > 0 && p.refusal == "" && r.most > 0 && int64(p.size+p.words*wordMemory) > r.most {
		r.skip(r.tooLarge)
	}
}

// needs returns the memory of the command under way with a buffer of some capacity. A pooled
// buffer takes none.
func (r *Reader) needs(capacity int) int64 {
	if capacity <= blockBytes {
		return r.parse.earlyBytes
	}
	return r.parse.earlyBytes + int64(capacity+len(r.parse.spans)*argMemory)
}

// noteArrival reports progress after a read.
func (r *Reader) noteArrival() {
	if r.memory != nil {
		r.memory.Arrived()
	}
	if r.arrived += r.n; r.arrived < progressBytes {
		return
	}
	if r.arrived = 0; r.memory != nil {
		r.memory.Progress()
	}
}

// reserve takes the memory for a buffer of some capacity.
func (r *Reader) reserve(capacity int, wait bool) bool {
	more := r.needs(capacity) - r.held
	if more <= 0 || r.memory == nil {
		return true
	}
	ok := r.memory.Grow(more, wait)
	if ok {
		r.held += more
	}
	return ok
}

// account brings the count up to date with the buffer.
func (r *Reader) account() {
	var held int64
	if r.Buffered() {
		held = r.needs(cap(r.buf))
	}
	if held != r.held && r.memory != nil {
		r.memory.Change(held - r.held)
	}
	r.held = held
}

// Settle gives back the memory of the commands that were handed out. Next does so too.
func (r *Reader) Settle() {
	if r.given > 0 && r.memory != nil {
		r.memory.Change(-r.given)
	}
	r.given = 0
	r.account()
}
