package machine_test

import (
	"slices"
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

func (r *replay) header(key string) kv.Value {
	header, _ := r.machine.Publish().Keyspace(r.rows, 0).Get(0, []byte(key))
	return header
}

// describeKey returns all that a handler or a transaction can know of a key.
func (r *replay) describeKey(key string) string {
	header := r.header(key)
	text := header.Append(nil)
	r.machine.Publish().Keyspace(r.rows, 0).Elements(0, []byte(key), header, kv.Range{}, func(sub, value []byte) bool {
		text = wire.AppendBytes(wire.AppendBytes(text, sub), value)
		return true
	})
	return string(text)
}

func (r *replay) countRows(kind byte) (n int) {
	r.rows.Scan([]byte{kind}, nil, func(_, _ []byte) bool {
		n++
		return true
	})
	return n
}

// Equal headers and rows also mean equal cursors, orders, random picks and digests.
func TestPackingChangesNoHeaderOrRow(t *testing.T) {
	for name, lines := range map[string]string{
		"hash": "hset k N v*90; hset k N N N N; hset k f*200 v; hdel k N N N N N N; hincrby k N 1; hsetex k px N fields 1 N v; " +
			"exec hset k N #; prepare hset k N #; linked hset k N # 30 # 31 #; read hscan k 0; read hget k N",
		"set":        "sadd k N N; sadd k ..100; spop k 90; spop k; srem k N N; sunionstore k k c; prepare sadd k m#; read sismember k N",
		"list":       "rpush k v*300; lpush k ..20; lpop k N; rpop k N; lrem k -1 N; linsert k before N x; ltrim k 1 -2; prepare rpush k #",
		"sorted set": "zadd k N N N N; zadd k ..60; zpopmax k N; zpopmin k; zremrangebyrank k 1 N; prepare zadd k N m#; read zrevrank k N",
	} {
		t.Run(name, func(t *testing.T) {
			choices := slices.Repeat(strings.Split(lines, ";"), 6)
			choices = append(choices, "tick 9", "del k", "pexpire k 40", "persist k", "copy k c replace", "rename c k", "reload k")
			plain, packing := newReplay(t, version.V6), newReplay(t, version.V7)
			packed, unpacked := 0, 0
			for step := range uint64(3000) {
				line := choices[kv.Mix(step)%uint64(len(choices))]
				if line == "reload k" && plain.header("k").Len == 0 {
					continue
				}
				before := packing.header("k")
				var replies [2]string
				for i, r := range []*replay{plain, packing} {
					replies[i], _, _ = strings.Cut(r.do(line), "(")
					for !r.machine.Publish().Transactions().Empty() {
						r.do("apply")
					}
				}
				if got, want := packing.describeKey("k"), plain.describeKey("k"); got != want || replies[0] != replies[1] {
					t.Fatalf("step %d, %s: replies %q\n got %q\nwant %q", step, line, replies, got, want)
				}
				if after := packing.header("k"); after.Packed != nil {
					packed++
				} else if before.Packed != nil && after.ID == before.ID {
					unpacked++
				}
			}
			if packed < 100 || unpacked < 5 {
				t.Errorf("the key was packed in %d steps, and unpacked %d times", packed, unpacked)
			}
			packing.do("flushall")
			packing.do("20x tick 10")
			if n := packing.countRows('e'); n > 0 {
				t.Errorf("%d element rows are left", n)
			}
		})
	}
}

func TestWhenACollectionIsPacked(t *testing.T) {
	for _, c := range []struct {
		name, log   string
		elementRows int
	}{
		{"before version 7", "hset k a 1 b 2", 2},
		{"an older one", "hset k a 1 b 2; finalize; hset k c 3", 3},
		{"a copy of an older one", "hset old a 1 b 2; finalize; rename old k", 0},
		{"at the limit", "finalize; hset k a v*500", 0},
		{"over the limit", "finalize; hset k a v*501", 1},
		{"many elements at the limit", "finalize; hset k ..10 a v*952", 0},
		{"many elements over the limit", "finalize; hset k ..10 a v*953", 6},
		{"seldom changed", "finalize; hset k ..10 a v*600; 15x hincrby k 0 1", 0},
		{"often changed", "finalize; hset k ..10 a v*600; 16x hincrby k 0 1", 6},
		{"small and often changed", "finalize; hset k ..10; 99x hincrby k 0 1", 0},
		{"grown", "finalize; sadd k ..20; sadd k ..200", 200},
		{"shrunk a little", "finalize; sadd k ..200; srem k ..198", 2},
		{"shrunk much", "finalize; sadd k ..400; srem k ..398", 0},
		{"moved", "finalize; hset k a 1; handover; hset k b 2", 0},
		{"a stream", "finalize; xadd k 1 f v", 1},
	} {
		r := newReplay(t, version.V6)
		r.pinned = version.V7
		for line := range strings.SplitSeq(c.log, ";") {
			r.do(line)
		}
		header := r.header("k")
		torn := kv.IsTorn(r.machine.Publish().Keyspace(r.rows, 0), 0, []byte("k"), header)
		if n := r.countRows('e'); n != c.elementRows || (header.Packed != nil) != (n == 0) || torn {
			t.Errorf("%s: %d element rows, %d packed bytes, torn: %t", c.name, n, len(header.Packed), torn)
		}
	}
}
