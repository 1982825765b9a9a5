package kv

import "testing"

func TestLookupsCountKeysAndNotElements(t *testing.T) {
	view := NewOverlay(world{"expired": {ExpireAt: 5}})
	for _, step := range []struct {
		line string
		want Lookups
	}{
		{"INCR s", Lookups{}}, {"HSET h f v", Lookups{}}, {"SADD set m", Lookups{}}, {"RPUSH l v", Lookups{}},
		{"GET s", Lookups{1, 0}}, {"GET expired", Lookups{0, 1}}, {"MGET s none s", Lookups{2, 1}}, {"EXISTS h none", Lookups{1, 1}},
		{"TTL s", Lookups{1, 0}}, {"GET h", Lookups{1, 0}}, {"HMGET h f x y", Lookups{1, 0}}, {"HGETALL none", Lookups{0, 1}},
		{"LINDEX l 9", Lookups{1, 0}}, {"SUNION set none", Lookups{1, 1}},
	} {
		cmd, err := Parse(fields(t, step.line))
		if err != nil {
			t.Fatal(err)
		}
		var got Lookups
		_, writes := got.Exec(view, cmd, 10)
		if view.Apply(writes); got != step.want {
			t.Errorf("%s: %+v, want %+v", step.line, got, step.want)
		}
	}
}
