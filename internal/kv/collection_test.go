package kv

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// runLine executes a command, and passes its writes and its reply through their codecs.
func runLine(t testing.TB, o *Overlay, format string, args ...any) Reply {
	c, err := Parse(fields(t, fmt.Sprintf(format, args...)))
	if err != nil {
		return ErrorReply(err.Error())
	}
	return runCommand(t, o, c)
}

func runCommand(t testing.TB, o *Overlay, c Command) Reply {
	reply, writes := Exec(o, roundTrip(t, c), 1000)
	b, size := reply.Append(nil), reply.Size()
	for _, w := range writes {
		b, size = w.Append(b), size+w.Size()
	}
	r := wire.NewReader(b)
	reply = ReadReply(r)
	for range writes {
		o.Apply([]Write{ReadWrite(r)})
	}
	if err := r.Close(); err != nil || len(b) > size {
		t.Fatalf("%s: %d bytes of at most %d: %v", c.Name(), len(b), size, err)
	}
	return reply
}

// Ops are logged: a diff of this file may only add lines.
func TestLimitsRefuseWhole(t *testing.T) {
	base := NewOverlay(nil)
	for i := range 20 {
		runLine(t, base, "RPUSH list %c*%d", 'a'+i, MaxValue)
		runLine(t, base, "SADD set %c*%d", 'a'+i, MaxValue)
	}
	for line, want := range map[string]string{
		"LPOP list 2": latest.WriteReply.Text, "SPOP set 2": latest.WriteReply.Text,
		"LRANGE list 0 -1": TextReplySize, "SMEMBERS set": TextReplySize,
		"SRANDMEMBER set -100": TextReplySize, "SRANDMEMBER set -9223372036854775807": TextReplySize,
		"RENAME list other": latest.Write.Text, "SUNIONSTORE other set": latest.Write.Text, "HSET h f x*4000001": textLongValue,
		"HSET h f*1000001 x": TextValueSize, "SADD set x*1000001": TextValueSize, "ZADD z 1 x*1000001": TextValueSize,
		"XADD x * a x*4000000 b x*200000": textLongValue,
	} {
		o := NewOverlay(base)
		if got := runLine(t, o, "%s", line); string(got.Data) != want || !IsLimit(got) || len(o.Writes()) > 0 {
			t.Errorf("%s: %v with %d writes", line, got, len(o.Writes()))
		}
	}
	runLine(t, base, "RPUSH k*%d x*%d", MaxKey, MaxValue)
	if got := runLine(t, base, "BLPOP k*%d 0", MaxKey).String(); got != "[32768 bytes 1000000 bytes]" {
		t.Errorf("the largest pop: %s", got)
	}
}

// rowCounter counts the element rows that are read.
type rowCounter struct {
	View
	rows int
}

func (c *rowCounter) Element(db uint8, key []byte, v Value, sub []byte) ([]byte, bool) {
	c.rows++
	return c.View.Element(db, key, v, sub)
}

func (c *rowCounter) Elements(db uint8, key []byte, v Value, r Range, fn func(sub, value []byte) bool) {
	c.View.Elements(db, key, v, r, func(sub, value []byte) bool { c.rows++; return fn(sub, value) })
}

func thousands(t *testing.T) *Overlay {
	o := NewOverlay(nil)
	for i := range 2000 {
		runLine(t, o, "RPUSH list %d", i)
		runLine(t, o, "SADD set %d", i)
		runLine(t, o, "HSET hash %d v", i)
	}
	return o
}

func TestPointOperationsTouchFewRows(t *testing.T) {
	base := thousands(t)
	for _, line := range []string{
		"HSET hash 7 w", "HDEL hash 7", "HLEN hash", "HRANDFIELD hash", "HSCAN hash 0", "SADD set x", "SPOP set", "DEL set hash list",
		"LPUSH list x", "RPOP list", "LINDEX list 1000", "LSET list 1000 x", "LRANGE list 1000 1005", "LTRIM list 1 -2", "LTRIM list 900 902",
	} {
		counter := &rowCounter{View: base}
		o := NewOverlay(counter)
		if reply := runLine(t, o, "%s", line); reply.Kind == Error || counter.rows > 32 || o.Size() > 200 {
			t.Errorf("%s: %v after reading %d rows and writing %d bytes", line, reply, counter.rows, o.Size())
		}
	}
}

func TestScansAndPopsReachEveryMemberOnce(t *testing.T) {
	o, seen := NewOverlay(thousands(t)), map[string]int{}
	see := func(page Reply) {
		for _, item := range page.Items {
			seen[string(item.Data)]++
		}
	}
	for cursor := "00"; cursor != "0"; {
		reply := runLine(t, o, "SSCAN set %s", cursor)
		cursor = string(reply.Items[0].Data)
		see(reply.Items[1])
	}
	for range 400 {
		see(runLine(t, o, "SPOP set 5"))
	}
	for i := range 2000 {
		if n := seen[fmt.Sprint(i)]; n != 2 {
			t.Fatalf("member %d was scanned and popped %d times", i, n)
		}
	}
}

// reload copies a key to a new Overlay, one item at a time.
func reload(t *testing.T, from *Overlay, key string) *Overlay {
	to := NewOverlay(nil)
	v, _ := from.Get(0, []byte(key))
	for cursor := []byte{}; cursor != nil; {
		cursor, _ = DumpFrom(from, 0, []byte(key), v, cursor, func(item [][]byte) bool {
			c := LoadCommand(0, []byte(key), v.Type, v.ExpireAt, len(cursor) == 0, [][][]byte{item})
			if reply := runCommand(t, to, c); reply.Kind == Error {
				t.Fatalf("%.40q: %v", item, reply)
			}
			return false
		})
	}
	return to
}

func TestDumpAndLoad(t *testing.T) {
	for read, writes := range map[string]string{
		"GET k":     `SET k ""`,
		"HGETALL k": `HSET k z 1 a "" x*1000000 y*1000000 m 2`,
		"XINFO STREAM k FULL": `XADD k 1 a b; XADD k 2 c ""; XADD k 3 e f; XGROUP CREATE k z 0; XGROUP CREATE k g $;` +
			`XREADGROUP GROUP z one COUNT 2 STREAMS k >; XCLAIM k z two 0 2 TIME 7; XGROUP CREATECONSUMER k g idle; XDEL k 1 3`,
		"SMEMBERS k":    `SADD k z a "" x*200 m`,
		"LRANGE k 0 -1": `LPUSH k a b "" c; LREM k 1 b`,
	} {
		from := NewOverlay(nil)
		for line := range strings.SplitSeq(writes+"; PEXPIREAT k 5000", ";") {
			runLine(t, from, "%s", line)
		}
		to := reload(t, from, "k")
		got, want := runLine(t, to, "%s", read), runLine(t, from, "%s", read)
		if !bytes.Equal(got.Append(nil), want.Append(nil)) || runLine(t, to, "PEXPIRETIME k").Int != 5000 {
			t.Errorf("%s: %v, want %v", read, got, want)
		}
	}
}

// A backlog beyond the limit of a reply must not stop a consumer that names no COUNT.
func TestStreamReadsEndBeforeTheLimit(t *testing.T) {
	o := NewOverlay(nil)
	runLine(t, o, "XGROUP CREATE s g 0 MKSTREAM")
	for range 20 {
		runLine(t, o, "XADD s * f x*400000")
	}
	for _, step := range []struct {
		line    string
		entries int
	}{
		{"XREAD STREAMS s 0", 10}, {"XREADGROUP GROUP g c STREAMS s >", 2}, {"XREADGROUP GROUP g c STREAMS s >", 2},
		{"XREADGROUP GROUP g c STREAMS s 0", 2}, {"XAUTOCLAIM s g d 0 0", 2},
	} {
		if reply := runLine(t, o, "%s", step.line); len(reply.Items) < 2 || len(reply.Items[1].Items) != step.entries {
			t.Errorf("%s: %v", step.line, reply)
		}
	}
	if got := runLine(t, o, "XPENDING s g").String(); got != `[(int) 4 "1000-0" "1000-3" [["c" "2"] ["d" "2"]]]` {
		t.Errorf("pending: %s", got)
	}
}

func TestLongStreamIsTrimmedWithoutRemovingEachRow(t *testing.T) {
	base := NewOverlay(nil)
	runLine(t, base, "XGROUP CREATE s g 0 MKSTREAM")
	for range 5000 {
		runLine(t, base, "XADD s * f v")
	}
	runLine(t, base, "XTRIM s MAXLEN ~ 4750")
	for _, v := range []version.Cluster{version.V2, version.V3} {
		o := NewOverlay(base)
		trimmed, writes := Env{Version: v, Now: 1000}.Exec(o, parseLine(t, "XTRIM s MAXLEN 1"))
		o.Apply(writes)
		got := fmt.Sprint(trimmed, runLine(t, o, "XREADGROUP GROUP g c STREAMS s >"))
		if got != `(int) 4799 ["s" [["1000-4999" ["f" "v"]]]]` || o.Size() > 500 {
			t.Errorf("version %d: %s after writing %d bytes", v, got, o.Size())
		}
	}
}
