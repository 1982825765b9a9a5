package cache

import (
	"testing"

	"shardkv/internal/kv"
)

func TestRecencyIsMergedByPages(t *testing.T) {
	const keys = 200_000
	var from, to Recency
	for i := range int64(keys) {
		from.Touch(kv.Mix(uint64(i)), 1+i)
	}
	to.Touch(kv.Mix(7), 2*keys)
	pages := 0
	for c := (Cursor{}); pages == 0 || c.From != 0; pages++ {
		page := from.Page(c)
		EachAccess(page.Accesses, func(a Access) { to.Touch(a.Hash, a.At) })
		c.From = page.Next
	}
	wrong := 0
	for i := range int64(keys) {
		if to.LastUse(kv.Mix(uint64(i))) != 1+i {
			wrong++
		}
	}
	if later := to.LastUse(kv.Mix(7)); pages < 2 || wrong > keys/500 || later != 2*keys {
		t.Errorf("%d pages, %d wrong times, and the later use is %d", pages, wrong, later)
	}
}

func TestRecencyOutlastsTheRangeOfItsTimes(t *testing.T) {
	const day = 24 * 3600 * 1000
	var r Recency
	for i := int64(1); i < 400; i++ {
		r.Touch(kv.Mix(uint64(i)), i*day)
		if got := r.LastUse(kv.Mix(uint64(i - 30))); i > 30 && got != (i-30)*day {
			t.Fatalf("on day %d a use of 30 days ago has the time %d", i, got)
		}
	}
	if got := r.LastUse(kv.Mix(1)); got != 0 {
		t.Errorf("the first use has the time %d", got)
	}
}
