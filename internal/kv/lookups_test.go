package kv

import "testing"

func TestLookupsCountKeysAndNotElements(t *testing.T) {
	view := NewOverlay(world{"expired": {ExpireAt: 5}})
	for _, step := range []struct {
		line string
		want Lookups
	}{
		{"INCR s", Lookups{}}, {"HSET h f v", Lookups{}}, {"SADD set m", Lookups{}}, {"RPUSH l v", Lookups{}},
		{"GET s", Lookups{Hits: 1}}, {"GET expired", Lookups{Misses: 1}}, {"MGET s none s", Lookups{Hits: 2, Misses: 1}}, {"EXISTS h none", Lookups{Hits: 1, Misses: 1}},
		{"TTL s", Lookups{Hits: 1}}, {"GET h", Lookups{Hits: 1}}, {"HMGET h f x y", Lookups{Hits: 1}}, {"HGETALL none", Lookups{Misses: 1}},
		{"LINDEX l 9", Lookups{Hits: 1}}, {"SUNION set none", Lookups{Hits: 1, Misses: 1}},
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

func TestLookupsKeepDatabasesApart(t *testing.T) {
	var sum Lookups
	sum.Add(Lookups{DB: 3, Hits: 1, Next: &Lookups{Misses: 2}})
	sum.Add(Lookups{Hits: 4, Next: &Lookups{DB: 3, Misses: 8}})
	if sum.DB != 3 || sum.Hits != 1 || sum.Misses != 8 || *sum.Next != (Lookups{Hits: 4, Misses: 2}) {
		t.Errorf("%+v and %+v", sum, sum.Next)
	}
}
