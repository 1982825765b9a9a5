package resp

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
)

// If this fails, a command beyond the limit is kept in memory, or ends its connection.
func TestCommandBeyondItsLimitIsSkipped(t *testing.T) {
	const args = MaxCommand/MaxArg + 1
	arg := fmt.Appendf(nil, "$%d\r\n%s\r\n", MaxArg, make([]byte, MaxArg))
	input := []io.Reader{strings.NewReader(fmt.Sprintf("*%d\r\n", args))}
	for range args {
		input = append(input, bytes.NewReader(arg))
	}
	var r Reader
	r.Init(io.MultiReader(append(input, strings.NewReader("PING\r\n"))...))
	var got []Request
	for err := error(nil); err == nil; {
		got, err = r.Next(got)
	}
	if len(got) != 2 || got[0].Refusal != fmt.Sprintf("ERR command larger than %d bytes", MaxCommand) || len(got[1].Args) != 1 {
		t.Errorf("%d requests", len(got))
	}
}

// meter is a Memory without a limit.
type meter struct {
	held, peak int64
	reports    int
}

func (m *meter) Grow(bytes int64, _ bool) bool { m.Change(bytes); return true }
func (m *meter) Change(bytes int64)            { m.held += bytes; m.peak = max(m.peak, m.held) }
func (m *meter) Arrived()                      {}
func (m *meter) Progress()                     { m.reports++ }

// If this fails, a large command is garbled, takes much more memory than it has bytes, is not
// counted, or its sender is taken for stalled.
func TestLargeCommandsComeInSegments(t *testing.T) {
	const total = 12 << 20
	for _, size := range []int{300, 5000, 300_000, 990_000, 1_100_000, 4 << 20} {
		args := []string{"mset"}
		for i := range total / size {
			args = append(args, strings.Repeat(string(rune('a'+i%26)), size))
		}
		command := multibulk(args...)
		for _, piece := range []int{1 << 30, 70_001} {
			r, m := newReader(&pieces{slices.Concat(command, multibulk("ping"), command), piece}), new(meter)
			r.CountIn(m)
			o := readAll(r)
			if len(o.requests) != 3 || !slices.Equal(words(o.requests[0]), args) || !slices.Equal(words(o.requests[2]), args) {
				t.Fatalf("arguments of %d bytes: %d commands, or other ones: %v", size, len(o.requests), o.err)
			}
			r.Release()
			least := int64(len(command))
			if most := least/8*9 + 2*segmentBytes + int64(len(args))*argMemory; m.held != 0 || m.peak < least || m.peak > most || m.reports < 10 {
				t.Errorf("arguments of %d bytes: %+v, want a peak of %d to %d", size, *m, least, most)
			}
		}
	}
}

func TestLimitSkipsACommandMidway(t *testing.T) {
	large := multibulk(slices.Repeat([]string{strings.Repeat("v", 10_000)}, 1000)...)
	r, m := newReader(bytes.NewReader(slices.Concat(large, multibulk("ping")))), new(meter)
	r.CountIn(m)
	r.Limit(4<<20, "too large")
	o := readAll(r)
	if len(o.requests) != 2 || o.requests[0].Refusal != "too large" || !slices.Equal(words(o.requests[1]), []string{"ping"}) || m.peak > 6<<20 {
		t.Errorf("%d requests, %+v", len(o.requests), *m)
	}
}

// If this fails, a command behind an EXEC is refused for the memory of that transaction.
func TestLimitAppliesInTurn(t *testing.T) {
	r := newReader(bytes.NewReader(slices.Concat(multibulk("exec"), multibulk("set", "k", strings.Repeat("v", 2<<20)))))
	r.Limit(0, "too large")
	first, _ := r.Next(nil)
	r.Limit(4<<20, "too large")
	if o := readAll(r); len(first) != 1 || len(o.requests) != 1 || len(o.requests[0].Args) != 3 {
		t.Errorf("%d and %d requests", len(first), len(o.requests))
	}
}
