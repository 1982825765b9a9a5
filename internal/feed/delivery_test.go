package feed

import (
	"reflect"
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

func blockOf(entries ...Entry) Block {
	var b Builder
	for _, e := range entries {
		b.Add(1, e)
	}
	return b.Take()
}

func set(key string) Entry { return Entry{kv.EventSet, []byte(key)} }

func TestMarks(t *testing.T) {
	first, second := blockOf(set("a"), set("a")), blockOf(set("b"))
	run := Run{Position: Position{5, 100}, Blocks: []Block{first, second}}
	end := Position{5, 100 + first.Size() + second.Size()}
	for _, c := range []struct {
		mark, next Position
		want       string
	}{
		{run.Position, end, "a a b"},
		{Position{5, 100 + first.Size()}, end, "b"},
		{end, end, ""},
		{Position{5, 50}, end, "lost a a b"},
		{Position{4, 900}, end, "lost a a b"},
		{Position{6, 0}, Position{6, 0}, ""},
	} {
		entries, next, err := run.AppendFresh(nil, c.mark)
		var texts []string
		for _, e := range entries {
			texts = append(texts, string(e.Text))
		}
		if got := strings.Join(texts, " "); got != c.want || next != c.next || err != nil {
			t.Errorf("the mark %v gives %q, %v, %v; want %q, %v", c.mark, got, next, err, c.want, c.next)
		}
	}
}

func FuzzReadDelivery(f *testing.F) {
	f.Add(Delivery{7, []Run{{3, Position{5, 100}, []Block{blockOf(Start, set("a"), set("a"))}}}}.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := wire.NewReader(b)
		d := ReadDelivery(r, 16)
		if r.Close() != nil {
			return
		}
		if again := ReadDelivery(wire.NewReader(d.Append(nil)), 16); !reflect.DeepEqual(again, d) {
			t.Fatalf("%+v came back as %+v", d, again)
		}
		for _, run := range d.Runs {
			entries, _, _ := run.AppendFresh(nil, Position{})
			for _, e := range entries {
				if !e.IsReset() && !Reported(e.Event) {
					t.Fatalf("the event %d has passed", e.Event)
				}
			}
		}
	})
}
