package router

import (
	"strings"
	"testing"
	"testing/synctest"
)

// What waits is bounded, and refused with a clear reply beyond.
func TestPendingIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		f.moving[1] = true
		const n = 8
		r := open(t, f, func(c *Config) { c.MaxPending = n << 20 })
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
