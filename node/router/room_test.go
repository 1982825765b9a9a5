package router

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// What waits is bounded, and refused with a clear reply beyond.
func TestPendingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.moving[1] = true
		const n = 8
		r := open(t, f, func(c *Config) { c.MaxPending = n * 1_000_000 })
		defer end(t, r)
		line := "SET " + key(1, "k") + " " + strings.Repeat("x", 1_000_000)
		got := do(t, r.Conn(), repeat(n+5, func(int) string { return line })...)
		for i := range got {
			want := "-TRYAGAIN"
			if i >= n {
				want = "-OOM"
			}
			expect(t, got[i:i+1], want)
		}
		f.change(func() { f.moving[1] = false })
		expect(t, do(t, r.Conn(), line), "OK")
		if left := r.pending.Load(); left != 0 {
			t.Fatalf("%d bytes are counted as waiting", left)
		}
	})
}

// Whenever a small command is admitted, so is a large one, and one of many parts.
func TestAdmissionIgnoresSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.moving[1] = true
		r := open(t, f, func(c *Config) { c.MaxPending = 10_600 })
		defer end(t, r)
		block := func(bytes int) (wait func()) {
			defer func() { <-time.After(time.Millisecond) }()
			return later(0, func() { do(t, r.Conn(), "SET "+key(1, "k")+" "+strings.Repeat("x", bytes)) })
		}
		small, large := "SET "+key(0, "k")+" v", "SET "+key(2, "k")+" "+strings.Repeat("x", 1_000_000)
		parts := "DEL " + key(0, "k") + " " + key(2, "k") + " " + key(4, "k")
		defer block(10_000)()
		expect(t, do(t, r.Conn(), small), "OK")
		expect(t, do(t, r.Conn(), large), "OK")
		expect(t, do(t, r.Conn(), parts), "2")
		defer block(100)()
		expect(t, do(t, r.Conn(), small, large, parts), "-OOM", "-OOM", "-OOM")
	})
}

// A read that does not fit a message is the first of the next one.
func TestLargeReadKeepsItsTurn(t *testing.T) {
	var m readMessage
	for _, cmd := range commands(t, "GET a", "EXISTS"+strings.Repeat(" "+strings.Repeat("k", 30_000), 40), "GET b") {
		m.segs = append(m.segs, &segment{call: new(call), ops: []*op{{cmd: cmd}}})
	}
	large := m.segs[1]
	if rest := m.fill(); len(m.reads) != 1 || len(rest) != 2 || rest[0] != large {
		t.Errorf("%d reads in the message, %d left for the next", len(m.reads), len(rest))
	}
}
