package slowlog

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestKeepsTheNewest(t *testing.T) {
	l := New()
	for _, step := range []struct {
		capacity  int64
		add, want string
	}{{3, "a b c d", "3d 2c 1b"}, {2, "", "3d 2c"}, {4, "e f g", "6g 5f 4e 3d"}, {0, "h", ""}} {
		l.SetCapacity(step.capacity)
		for name := range strings.FieldsSeq(step.add) {
			l.Add(Call{}, name, nil)
		}
		var got []string
		for _, e := range l.Newest(10) {
			got = append(got, fmt.Sprintf("%d%s", e.ID, e.Words[0]))
		}
		if strings.Join(got, " ") != step.want {
			t.Errorf("%+v: %v", step, got)
		}
	}
}

func TestAbridgesWithoutAllocating(t *testing.T) {
	l := New()
	l.SetCapacity(1)
	args := slices.Repeat([][]byte{bytes.Repeat([]byte("x"), 130)}, 40)
	for range entriesPerMinute {
		l.Add(Call{}, "DEL", args)
	}
	if n := testing.AllocsPerRun(10, func() { l.Add(Call{}, "DEL", args) }); n != 0 {
		t.Errorf("%v allocations in a full log", n)
	}
	words := l.Newest(1)[0].Words
	l.Add(Call{}, "GET", nil)
	if len(words) != 32 || string(words[0]) != "DEL" || string(words[1][127:]) != "x... (2 more bytes)" || string(words[31]) != "... (10 more arguments)" {
		t.Errorf("%q", words)
	}
}
