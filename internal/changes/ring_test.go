package changes

import (
	"fmt"
	"reflect"
	"testing"
)

func TestRingKeepsTheNewestEntriesWithinItsLimit(t *testing.T) {
	const limit, entries = 64 << 10, 20_000
	r, all := NewRing(0, limit), Filter{Keys: true}
	var early Window
	for index := uint64(1); index <= entries; index++ {
		r.Add(Record{Key: fmt.Append(nil, index)})
		if r.EndEntry(index); index == 10 {
			early = r.Window()
		}
	}
	w, end := r.Window(), Cursor{Epoch: 1, Index: entries}
	if size := r.size + cap(w.open.data); size > limit || size < limit*9/10 {
		t.Errorf("%d bytes", size)
	}
	a := w.Answer(Request{After: Cursor{Epoch: 1, Index: w.floor}, Filter: all}, end, limit)
	if len(a.Records) != int(entries-w.floor) || string(a.Records[0].Key) != fmt.Sprint(w.floor+1) || a.Next != end {
		t.Errorf("%d records after %d, up to %v", len(a.Records), w.floor, a.Next)
	}
	for _, at := range []Cursor{{}, {1, 0, w.floor - 1}, {2, 0, entries}, {1, 1, entries}} {
		if !w.Answer(Request{After: at}, end, limit).Lost {
			t.Errorf("cursor %v is continued", at)
		}
	}
	if a := early.Answer(Request{Filter: all}, Cursor{Epoch: 1, Index: 10}, limit); len(a.Records) != 10 {
		t.Errorf("an early window has %d records", len(a.Records))
	}

	r.Add(Record{Key: make([]byte, limit)})
	if r.EndEntry(entries + 1); !r.Window().Answer(Request{After: end}, Cursor{Epoch: 1, Index: entries + 1}, limit).Lost {
		t.Error("an entry larger than the ring is skipped")
	}
}

func TestFilterAppliesAtTheSource(t *testing.T) {
	r, marker, event := NewRing(0, RingBytes), Record{Kind: Departed, Peer: 2, Num: 3}, Record{Kind: Event, Event: 70, Key: []byte("k")}
	for _, rec := range []Record{{Key: []byte("k")}, {Kind: Flushed}, {Kind: Event, Event: 6}, event, marker} {
		r.Add(rec)
	}
	r.EndEntry(1)
	var req Request
	req.Filter.AddEvent(70)
	if got := r.Window().Answer(req, Cursor{Index: 1}, AnswerBytes).Records; !reflect.DeepEqual(got, []Record{event, marker}) {
		t.Errorf("%+v", got)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Request{GID: 1, After: Cursor{1, 2, 3}, Filter: Filter{true, [2]uint64{4, 5}}, Wait: true}.Encode())
	f.Add(Answer{More: true, Shards: []Holding{{true, 2}}, Records: []Record{{Origin: 7, Key: []byte("k")}, {Kind: Arrived, Shard: 3}}}.Encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if req, err := DecodeRequest(b); err == nil {
			if again, err := DecodeRequest(req.Encode()); err != nil || again != req {
				t.Errorf("%+v became %+v, %v", req, again, err)
			}
		}
		if a, err := DecodeAnswer(b, 4); err == nil {
			if again, err := DecodeAnswer(a.Encode(), 4); err != nil || !reflect.DeepEqual(again, a) {
				t.Errorf("%+v became %+v, %v", a, again, err)
			}
		}
	})
}

func TestRingShrinksToANewLimit(t *testing.T) {
	r := NewRing(0, RingBytes)
	index := uint64(0)
	for _, limit := range []int{1 << 20, 64 << 10} {
		r.SetLimit(limit)
		for range 20_000 {
			index++
			r.Add(Record{Key: make([]byte, 100)})
			r.EndEntry(index)
		}
		if r.size > limit || r.size < limit*9/10 {
			t.Errorf("%d bytes with a limit of %d", r.size, limit)
		}
	}
}
