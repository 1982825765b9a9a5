package socket

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"syscall"
	"testing"

	"shardkv/internal/aio"
)

// outcome is what a write returned.
type outcome struct {
	n   int
	err error
}

// open returns the batcher of the process, or where there is none one whose calls take nothing.
func open(t *testing.T) *batcher {
	if b := theBatcher(); b != nil {
		return b
	}
	t.Log("this kernel has no io_submit")
	return new(batcher)
}

// together writes to all connections at once, with one processor.
func together(t *testing.T, conns []*conn, text func(i int) []byte) []outcome {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	b, got := open(t), make([]outcome, len(conns))
	var all sync.WaitGroup
	for i, c := range conns {
		all.Go(func() {
			if err := c.raw.Control(func(fd uintptr) { got[i].n, got[i].err = b.write(fd, text(i)) }); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	return got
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
	for _, n := range []int{1, 2, 3, 64, 65, 200} {
		near, far := pairs(t, n)
		text := func(i int) []byte { return bytes.Repeat(fmt.Appendf(nil, "to %d;", i), 1+i*7%900) }
		for range 2 {
			for i, got := range together(t, near, text) {
				if got != (outcome{n: len(text(i))}) {
					t.Errorf("%d of %d: wrote %v of %d bytes", i, n, got, len(text(i)))
				}
			}
		}
		for i := range near {
			near[i].Close()
			if got, err := io.ReadAll(far[i]); err != nil || !bytes.Equal(got, bytes.Repeat(text(i), 2)) {
				t.Errorf("%d of %d: read %.40q, %v", i, n, got, err)
			}
		}
	}
}

// If this fails, a client that is gone or does not read disturbs the others, or what its
// socket had no room for counts as written.
func TestTogetherEachHasItsOwnFault(t *testing.T) {
	const gone, deaf = 2, 5
	near, far := pairs(t, 8)
	near[gone].CloseWrite()
	near[deaf].SetWriteBuffer(4 << 10)
	text := bytes.Repeat([]byte("0123456789"), 333)
	taken := 0
	for full := false; !full; {
		if taken > overfull {
			t.Fatal("a socket that nobody reads takes everything")
		}
		for i, got := range together(t, near, func(int) []byte { return text }) {
			switch {
			case i == gone:
				if got.n != 0 || !errors.Is(got.err, syscall.EPIPE) {
					t.Fatalf("to a closed socket: %v", got)
				}
			case i == deaf:
				taken += got.n
				if full = got.n < len(text); full != (got.err == syscall.EAGAIN) {
					t.Fatalf("to a socket that fills up: %v", got)
				}
			case got != outcome{n: len(text)}:
				t.Fatalf("to socket %d: %v", i, got)
			default:
				if _, err := io.ReadFull(far[i], make([]byte, len(text))); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	near[deaf].Close()
	if got, err := io.ReadAll(far[deaf]); err != nil || len(got) != taken {
		t.Errorf("%d bytes were said to be written, %d came: %v", taken, len(got), err)
	}
}

// If this fails, each write takes a call of its own after all, or one whose outcome was lost
// is repeated.
func TestOneCallWritesForAll(t *testing.T) {
	b := new(batcher)
	b.context, _ = aio.Open(maxShared)
	near, _ := pairs(t, leastShared)
	call := func() (left int) {
		b.taken = nil
		for _, c := range near {
			c.raw.Control(func(fd uintptr) { b.taken = append(b.taken, &part{fd: fd, p: bytes.Repeat([]byte("x"), 100)}) })
		}
		b.call()
		for _, s := range b.taken {
			left += len(s.p)
		}
		return left
	}
	if left := call(); (left == 0) != (b.context != 0) {
		t.Errorf("%d bytes are left, context %x", left, b.context)
	}
	b.giveUp(syscall.EPERM)
	for _, s := range b.taken {
		if s.err != syscall.EPERM {
			t.Errorf("given up: %v", s.err)
		}
	}
	if left := call(); left != 100*leastShared {
		t.Errorf("after giving up a call leaves %d bytes", left)
	}
}
