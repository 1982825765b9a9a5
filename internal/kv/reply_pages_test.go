package kv

import (
	"bytes"
	"testing"

	"shardkv/internal/wire"
)

func parseLine(t testing.TB, line string) Command {
	c, err := Parse(fields(t, line))
	if err != nil {
		t.Fatal(line, err)
	}
	return c
}

// joinPages puts a paged reply together, and checks the size of each page and what it scans.
func joinPages(t *testing.T, v View, line string) (whole Reply, pages int) {
	var open *Reply
	var want int64
	counter := &rowCounter{View: v}
	for page := range Pages(counter, parseLine(t, line), 1000) {
		b := page.Append(nil)
		if len(b) > pageBytes+MaxElement || counter.rows > pageScan/RowOverhead {
			t.Fatalf("%s: a page of %d bytes after %d rows", line, len(b), counter.rows)
		}
		if page = ReadPage(wire.NewReader(b)); page.Head != nil {
			whole, want = *page.Head, page.Len
			for open = &whole; len(open.Items) > 0; {
				open = &open.Items[len(open.Items)-1]
			}
		}
		if len(page.Items) > 0 {
			open.Items = append(open.Items, page.Items...)
			if (open.Kind == Map || open.Kind == Pairs) && len(page.Items)%2 == 1 {
				t.Fatalf("%s: a page splits a pair", line)
			}
		}
		pages, counter.rows = pages+1, 0
	}
	if int64(len(open.Items)) != want {
		t.Fatalf("%s: %d items of %d", line, len(open.Items), want)
	}
	return whole, pages
}

func TestPagesEqualTheWholeReply(t *testing.T) {
	o := NewOverlay(nil)
	runLine(t, o, "XGROUP CREATE x g 0 MKSTREAM")
	for i := range 5000 {
		runLine(t, o, "RPUSH l %d%0200d same", i, 0)
		runLine(t, o, "ZADD z %d %0100d", i/3, i)
		runLine(t, o, "ZADD lex 0 %05d", i)
		runLine(t, o, "XADD x %d f %0300d", i+1, i)
		runLine(t, o, "XREADGROUP GROUP g c%d STREAMS x >", i%2)
	}
	runLine(t, o, "HSET h a x*500000 b y*500000")
	for line, several := range map[string]bool{
		"LRANGE l 0 -1": true, "LRANGE l 5000 -2": true, "LRANGE l 9 3": false, "LRANGE z 0 -1": false, "LRANGE none 0 -1": false,
		"LPOS l same COUNT 0 RANK -2": true, "LPOS l same": false, "HMGET h a none b a": true,
		"ZRANGE z 0 -1 WITHSCORES": true, "ZRANGE z 2000 -3": true, "ZREVRANGE z 2000 -3 WITHSCORES": true, "ZREVRANGE z 3 2999": true,
		"ZRANGEBYSCORE z (5 1500 WITHSCORES LIMIT 7 4000": true, "ZREVRANGEBYSCORE z +inf -inf LIMIT 9 -1": true, "ZRANGE z 0 9 BYSCORE LIMIT -1 1": false,
		"ZRANGEBYLEX lex [00100 +": true, "ZREVRANGEBYLEX lex + - LIMIT 4990 50": false, "ZRANGEBYLEX z - (1 LIMIT 1 -1": true,
		"XRANGE x - +": true, "XREVRANGE x 4900 (7": true, "XRANGE x - + COUNT 0": false, "XRANGE none - + COUNT -1": false,
		"XREAD STREAMS x 17": true, "XREAD COUNT 2 STREAMS x 0": false, "XREAD STREAMS x $": false,
		"XPENDING x g - + 9999": true, "XPENDING x g - + 2000 c1": true, "XPENDING x none - + 1": false,
	} {
		got, pages := joinPages(t, o, line)
		if want := runLine(t, o, "%s", line); !bytes.Equal(got.Append(nil), want.Append(nil)) || several != (pages > 1) {
			t.Errorf("%s: %.200s in %d pages, want %.200s", line, got, pages, want)
		}
	}
}

// The lists of a large hash agree, since programs pair HKEYS with HVALS.
func TestLargeDictsAreListedAlike(t *testing.T) {
	o := NewOverlay(nil)
	for i := range 100 {
		runLine(t, o, "HSET h %d %070000d", i, i)
		runLine(t, o, "SADD s %070000d", i)
		runLine(t, o, "ZADD z %d %070000d", i, i)
	}
	all, _ := joinPages(t, o, "HGETALL h")
	values, _ := joinPages(t, o, "HVALS h")
	for i, name := range runLine(t, o, "HKEYS h").Items {
		if value := values.Items[i].Data; !bytes.HasSuffix(value, name.Data) || !bytes.Equal(name.Data, all.Items[2*i].Data) || !bytes.Equal(value, all.Items[2*i+1].Data) {
			t.Fatalf("field %d is %s in HKEYS and %s in HGETALL", i, name.Data, all.Items[2*i].Data)
		}
	}
	for line, want := range map[string]int{
		"HGETALL h": 200, "SMEMBERS s": 100, "SRANDMEMBER s 95": 95, "HRANDFIELD h 999 WITHVALUES": 200, "ZRANDMEMBER z 99 WITHSCORES": 198,
	} {
		got, _ := joinPages(t, o, line)
		distinct := map[string]bool{}
		for _, item := range got.Items {
			distinct[string(item.Data)] = true
		}
		if len(distinct) != want || len(got.Items) != want || !IsTooLarge(runLine(t, o, "%s", line)) {
			t.Errorf("%s: %d items, %d distinct", line, len(got.Items), len(distinct))
		}
	}
	runLine(t, o, "SADD few a b")
	for line, want := range map[string]int{"SRANDMEMBER few -20000": 20000, "HRANDFIELD h -101 WITHVALUES": 202, "ZRANDMEMBER none -5": 0} {
		if got, _ := joinPages(t, o, line); len(got.Items) != want || got.Kind == Error {
			t.Errorf("%s: %.80s", line, got)
		}
	}
	counter, c := &rowCounter{View: o}, parseLine(t, "HGETALL h")
	for range Pages(counter, c, 1000) {
		break
	}
	if counter.rows > 5 {
		t.Errorf("an abandoned reply has read %d rows", counter.rows)
	}
	c.Room, c.Pageable = MediumRoom, true
	if got, _ := Exec(o, c, 1000); !IsTooLarge(got) {
		t.Errorf("a reply that needs pages asks for the full room first: %v", got)
	}
}

func TestLongStringComesInPieces(t *testing.T) {
	o := NewOverlay(nil)
	runLine(t, o, "SET short v")
	runLine(t, o, "RPUSH list v")
	runLine(t, o, "SETRANGE long %d x*300000", 5*pageBytes-300_000)
	runLine(t, o, "SETRANGE odd 2000000 end")
	for key, pieces := range map[string]int{"none": 0, "short": 0, "list": 0, "long": 5, "odd": 8} {
		var got Reply
		var length int64
		n := 0
		for page := range Pages(o, parseLine(t, "GET "+key), 1000) {
			if page = ReadPage(wire.NewReader(page.Append(nil))); page.Head != nil {
				got, length = *page.Head, page.Len
			}
			for _, piece := range page.Items {
				got.Data, length, n = append(got.Data, piece.Data...), length-int64(len(piece.Data)), n+1
			}
		}
		if want := runLine(t, o, "GET %s", key); !bytes.Equal(got.Append(nil), want.Append(nil)) || n != pieces || length != 0 {
			t.Errorf("%s: %d bytes in %d pieces, and %d are missing", key, len(got.Data), n, length)
		}
	}
}

// A dict is listed whole up to some size, and in pages beyond. No size may lie between the two.
func TestDictsNearTheReplyLimitAreListed(t *testing.T) {
	const long = 6
	o := NewOverlay(nil)
	for i := range long {
		runLine(t, o, "SADD s %c*1000000", 'a'+i)
		runLine(t, o, "HSET h %d x*1000000", i)
	}
	for n := long + 1; n <= 5700; n++ {
		runLine(t, o, "SADD s %040d", n)
		runLine(t, o, "HSET h %014d %014d", n, n)
		// The estimates of a size differ by a byte for each entry, so these steps meet any gap.
		if n < 5200 || n%50 != 0 {
			continue
		}
		for line, want := range map[string]int{"SMEMBERS s": n, "HGETALL h": 2 * n, "HVALS h": n} {
			got := 0
			for page := range Pages(o, parseLine(t, line), 1000) {
				got += len(page.Items)
				if page.Head != nil {
					got += len(page.Head.Items)
				}
			}
			if got != want {
				t.Errorf("%s gives %d items, want %d", line, got, want)
			}
		}
	}
	if !IsTooLarge(runLine(t, o, "SMEMBERS s")) || !IsTooLarge(runLine(t, o, "HGETALL h")) {
		t.Error("the dicts have not passed the limit")
	}
}
