package feed

import (
	"reflect"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

func sample(key string, patterns ...string) Feed {
	f := Feed{Key: []byte(key), Keep: MinKeep, Size: MinSize}
	for _, p := range patterns {
		f.Patterns = append(f.Patterns, []byte(p))
	}
	return f
}

func TestAFeedKeepsItsIDWhileItsEntriesStayTheSame(t *testing.T) {
	list := List{}.With(sample("a", "x*", "y*"), 100).With(sample("b", "*"), 50)
	larger := sample("a", "y*", "x*", "y*")
	larger.Size *= 2
	list = list.With(larger, 200)
	if a, b := list.Feeds[0], list.Feeds[1]; list.Num != 200 || a.ID != 100 || a.Size != larger.Size || b.ID != 101 {
		t.Fatalf("after a change of size: %+v", list)
	}
	larger.Events = []kv.Event{kv.EventDel}
	if id := list.With(larger, 300).Find([]byte("a")).ID; id != 300 {
		t.Errorf("a feed with other events has the ID %d", id)
	}
	if left := list.Without([]byte("a"), 0); left.Num != 201 || len(left.Feeds) != 1 || len(list.Feeds) != 2 {
		t.Errorf("after a drop: %+v, and before: %+v", left, list)
	}
}

func FuzzReadList(f *testing.F) {
	one := sample("a", "x*", "y*")
	one.Events = []kv.Event{kv.EventExpired}
	f.Add(List{}.With(one, 7).With(sample("b", "*"), 9).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		r := wire.NewReader(b)
		list := ReadList(r)
		if r.Close() != nil {
			return
		}
		if again := ReadList(wire.NewReader(list.Append(nil))); !reflect.DeepEqual(again, list) {
			t.Fatalf("%+v came back as %+v", list, again)
		}
	})
}
