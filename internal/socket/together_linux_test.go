package socket

import (
	"bytes"
	"fmt"
	"io"
	"testing"
)

// together writes to all connections with one call, and returns how much each has taken.
func together(t *testing.T, b *batcher, conns []*conn, text func(i int) []byte) (written []int) {
	var parts []Part
	for i, c := range conns {
		parts = append(parts, Part{To: c.raw, Left: text(i)})
	}
	b.write(parts)
	for i, p := range parts {
		if p.Lost || !bytes.HasSuffix(text(i), p.Left) {
			t.Fatalf("part %d: lost %v, left %.40q", i, p.Lost, p.Left)
		}
		written = append(written, len(text(i))-len(p.Left))
	}
	return written
}

// share is what a socket with room takes of n bytes: nothing where the kernel has no such call.
func (b *batcher) share(n int) int {
	if b.context == 0 {
		return 0
	}
	return n
}

// pairs returns both ends of n connections.
func pairs(t *testing.T, n int) (near, far []*conn) {
	for range n {
		a, b := pair(t)
		near, far = append(near, a), append(far, b)
	}
	return near, far
}

// If this fails, a client gets another's reply, its own twice, or none.
func TestTogetherEachGetsItsOwn(t *testing.T) {
	b := theBatcher()
	for _, n := range []int{1, 3, MaxParts} {
		near, far := pairs(t, n)
		text := func(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "to %d;", i), 1+i*7%900) }
		for range 2 {
			for i, got := range together(t, b, near, text) {
				if got != b.share(len(text(i))) {
					t.Errorf("%d of %d: wrote %d of %d bytes", i, n, got, len(text(i)))
				}
			}
		}
		for i := range near {
			near[i].Close()
			if got, err := io.ReadAll(far[i]); err != nil || !bytes.Equal(got, bytes.Repeat(text(i), b.share(2))) {
				t.Errorf("%d of %d: read %.40q, %v", i, n, got, err)
			}
		}
	}
}

// If this fails, a client that is gone or does not read disturbs the others, or what its
// socket had no room for counts as written.
func TestTogetherEachHasItsOwnFault(t *testing.T) {
	const closed, gone, deaf, closedLast = 0, 2, 5, 7
	b := theBatcher()
	near, far := pairs(t, 8)
	near[closed].Close()
	near[closedLast].Close()
	near[gone].CloseWrite()
	near[deaf].SetWriteBuffer(4 << 10)
	text := bytes.Repeat([]byte("0123456789"), 333)
	taken := 0
	for full := false; !full; {
		if taken > overfull {
			t.Fatal("a socket that nobody reads takes everything")
		}
		for i, got := range together(t, b, near, func(int) []byte { return text }) {
			want := b.share(len(text))
			switch i {
			case deaf:
				taken, full = taken+got, got < len(text)
				continue
			case closed, gone, closedLast:
				want = 0
			}
			if _, err := io.ReadFull(far[i], make([]byte, got)); err != nil || got != want {
				t.Fatalf("socket %d took %d bytes, want %d: %v", i, got, want, err)
			}
		}
	}
	near[deaf].Close()
	if got, err := io.ReadAll(far[deaf]); err != nil || len(got) != taken {
		t.Errorf("%d bytes were said to be written, %d came: %v", taken, len(got), err)
	}
}

// If this fails, a write whose outcome was lost is repeated, or its event taken for another's.
func TestTogetherGivesUp(t *testing.T) {
	b := newBatcher()
	b.parts = []Part{{Left: []byte("x")}, {}}
	if b.giveUp(); !b.parts[0].Lost || b.parts[1].Lost {
		t.Errorf("given up: %v", b.parts)
	}
	near, _ := pairs(t, leastParts)
	if got := together(t, b, near, func(int) []byte { return []byte("x") }); fmt.Sprint(got) != "[0 0 0]" {
		t.Errorf("a later call wrote %v", got)
	}
}
