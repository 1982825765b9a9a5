package kv

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// keyspace executes commands as a log of one cluster version does.
type keyspace struct {
	t       *testing.T
	version version.Cluster
	rows    *Overlay
	read    int // rows, by the last command
}

func newKeyspace(t *testing.T, v version.Cluster) *keyspace {
	return &keyspace{t: t, version: v, rows: NewOverlay(nil)}
}

func (k *keyspace) exec(c Command, b *Budget) Reply {
	counter := &rowCounter{View: k.rows}
	reply, writes := Env{Version: k.version, Now: 1000, Budget: b}.Exec(counter, c)
	for _, w := range writes {
		k.rows.Apply([]Write{ReadWrite(wire.NewReader(w.Append(nil)))})
	}
	k.read = counter.rows
	return reply
}

func (k *keyspace) do(format string, args ...any) Reply {
	return k.exec(parseLine(k.t, fmt.Sprintf(format, args...)), nil)
}

// upkeep runs up to so many steps on the key k, each within the budget of an entry.
func (k *keyspace) upkeep(steps int) {
	for range steps {
		reply := k.exec(UpkeepCommand(Key{Name: "k"}), new(NewBudget(k.version)))
		if reply.Kind != Int {
			k.t.Fatalf("upkeep: %v", reply)
		} else if reply.Int == UpkeepDone {
			return
		}
	}
}

// stored counts the rows of the key k that are no nodes of its index, and checks its Bytes.
func (k *keyspace) stored() (rows int) {
	header, found := k.rows.Get(0, []byte("k"))
	if !found {
		return 0
	}
	if isTorn(k.rows, 0, "k") {
		k.t.Fatal("the key counts as torn")
	}
	size, nodes := int64(0), 0
	k.rows.Elements(0, []byte("k"), header, Range{}, func(sub, value []byte) bool {
		if size += int64(len(bytes.TrimPrefix(sub, []byte{shadowPrefix})) + len(value)); sub[0] == 'i' {
			nodes++
		} else {
			rows++
		}
		return true
	})
	if size != header.Bytes || nodes > 0 && len(header.Index()) == 0 {
		k.t.Fatalf("%d bytes and %d nodes, but the header has %d bytes and a root of %d", size, nodes, header.Bytes, len(header.Index()))
	}
	return rows
}

// words joins a word for each number from first on.
func words(first, n int, word func(int) string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = word(first + i)
	}
	return strings.Join(all, " ")
}

// twins runs the same commands with and without indexes and discarded ranges, which cluster
// version 2 does not have. The first round leaves an old collection to version 3.
func twins(t *testing.T, rounds int, whole string, round func(r *rand.Rand, n int, length int) []string) {
	r, plain, k := rand.New(rand.NewPCG(48, 1)), newKeyspace(t, version.V2), newKeyspace(t, version.V2)
	both := func(line string) {
		c := parseLine(t, line)
		if got, want := k.exec(c, nil), plain.exec(c, nil); !bytes.Equal(got.Append(nil), want.Append(nil)) || IsLimit(got) {
			t.Fatalf("%.100s:\n got %.300s\nwant %.300s", line, got, want)
		}
	}
	discarded := 0
	for n := range rounds {
		if !testsize.Long() && n >= 4 && discarded >= 3 { // The callers have four kinds of round.
			break
		}
		header, _ := plain.rows.Get(0, []byte("k"))
		for _, line := range round(r, n, int(header.Len)+1) {
			both(line)
		}
		k.version = version.V3
		if header, _ = k.rows.Get(0, []byte("k")); len(header.discarded()) > 0 {
			discarded++
		}
		k.upkeep(r.IntN(2))
		k.stored()
	}
	both(whole)
	both("RENAME k copy")
	both("RENAME copy k")
	both(whole)
	if k.upkeep(1000); k.stored() != plain.stored() || discarded < 3 {
		t.Errorf("%d rows are left for %d; %d rounds had discarded ranges", k.stored(), plain.stored(), discarded)
	}
}

func TestLargeSortedSetTwin(t *testing.T) {
	long := strings.Repeat("p", 509)
	for name, member := range map[string]func(i int) string{
		"short": func(i int) string { return fmt.Sprint("m", i) },
		"ties":  func(i int) string { return fmt.Sprint(long[:i%3/2*509], i) }, // a third are about as long as the sorted prefix
	} {
		t.Run(name, func(t *testing.T) {
			twins(t, 14, "ZRANGE k 0 -1 WITHSCORES", func(r *rand.Rand, n, length int) []string {
				add := func(count int) string {
					return "ZADD k " + words(r.IntN(12000), count, func(i int) string { return fmt.Sprint(r.IntN(30), " ", member(i)) })
				}
				lines := []string{add(max(6500-length, 200))}
				switch at := r.IntN(3500); n % 4 {
				case 1:
					lines = append(lines, fmt.Sprintf("ZREMRANGEBYRANK k %d %d", at, at+2100), add(60))
				case 2:
					lines = append(lines, fmt.Sprintf("ZREMRANGEBYSCORE k (%d %d", at%15, at%15+13), add(60), "ZPOPMIN k 150", "ZPOPMAX k 150")
				case 3:
					lines = append(lines, fmt.Sprintf("ZREMRANGEBYRANK k %d %d", at/9, at/9+200), "ZREM k "+words(at, 300, member))
				}
				for range 4 {
					at, score, m := r.IntN(4000), r.IntN(30), member(r.IntN(15000))
					lines = append(lines, "ZRANK k "+m, "ZREVRANK k "+m, "ZSCORE k "+m, "ZINCRBY k 3 "+member(r.IntN(15000)),
						fmt.Sprintf("ZRANGE k %d %d", at, at+2), fmt.Sprintf("ZREVRANGE k %d %d", at, at+2), fmt.Sprintf("ZCOUNT k %d (%d", score, r.IntN(40)),
						fmt.Sprintf("ZRANGEBYSCORE k %d 25 LIMIT %d 3", score/2, at/2), fmt.Sprintf("ZREVRANGEBYSCORE k %d 2 LIMIT %d 3", score, at/2))
				}
				return append(lines, fmt.Sprintf("ZSCAN k %d COUNT 50", r.Int64N(1<<48)))
			})
		})
	}
}

func TestLargeListTwin(t *testing.T) {
	value := func(i int) string { return fmt.Sprint(i % 700) }
	twins(t, 40, "LRANGE k 0 -1", func(r *rand.Rand, n, length int) []string {
		lines := []string{[]string{"LPUSH k ", "RPUSH k "}[r.IntN(2)] + words(n, max(8000-length, 150), value)}
		switch n % 4 {
		case 1:
			lines = append(lines, fmt.Sprintf("LTRIM k %d -%d", r.IntN(2500), 1+r.IntN(2500)), "LPUSH k a b", "RPUSH k c")
		case 2:
			lines = append(lines, "LPOP k 140", "RPOP k 140", "LINSERT k AFTER 5 new", "LMOVE k k LEFT RIGHT")
		}
		for range 3 {
			at := r.IntN(5000)
			lines = append(lines, fmt.Sprintf("LREM k %d %d", r.IntN(5)-2, r.IntN(700)), fmt.Sprintf("LSET k %d x", at),
				fmt.Sprintf("LRANGE k %d %d", at-1, at+1), fmt.Sprintf("LINDEX k -%d", at))
		}
		return lines
	})
}

// If this fails, LREM removes other elements when it copies the rest, or deletes very many one by one.
func TestManyEqualElementsAreRemoved(t *testing.T) {
	for _, c := range []struct {
		every, count int // each so many elements is kept
		copies       bool
	}{{50, 0, true}, {50, -7000, true}, {50, 7000, true}, {9000, 0, true}, {50, 3000, false}, {2, 0, false}} {
		plain, k := newKeyspace(t, version.V2), newKeyspace(t, version.V3)
		fill := "RPUSH k " + words(1, 8000, func(i int) string {
			if i%c.every == 0 {
				return fmt.Sprint(i)
			}
			return "x"
		})
		for _, line := range []string{fill, "PEXPIRE k 5000", fmt.Sprintf("LREM k %d x", c.count), "LRANGE k 0 -1", "LINDEX k 100", "PTTL k"} {
			if strings.HasPrefix(line, "LREM") {
				if _, writes := Exec(k.rows, parseLine(t, line), 1000); len(writes[0].Elements) < 2000 != c.copies {
					t.Errorf("%+v: %d rows are written", c, len(writes[0].Elements))
				}
			}
			if got, want := k.do("%s", line), plain.do("%s", line); !bytes.Equal(got.Append(nil), want.Append(nil)) {
				t.Errorf("%+v, %.20s: %.100s, want %.100s", c, line, got, want)
			}
		}
	}
}

func TestLargeStreamTwin(t *testing.T) {
	twins(t, 8, "XINFO STREAM k FULL COUNT 0", func(r *rand.Rand, n, _ int) []string {
		lines := []string{"XGROUP CREATE k g $ MKSTREAM"}
		for range 2600 {
			lines = append(lines, "XADD k * f v")
		}
		id := fmt.Sprint("1000-", n*2600+r.IntN(2000))
		return append(lines, "XREADGROUP GROUP g a COUNT 2300 STREAMS k >", "XREADGROUP GROUP g b STREAMS k >",
			[]string{"XTRIM k MAXLEN 300", "XGROUP DESTROY k g", "XTRIM k MINID " + id, "XGROUP DELCONSUMER k g a"}[n%4],
			"XCLAIM k g b 0 "+id+" FORCE", "XDEL k "+id, "XPENDING k g", "XPENDING k g - + 3", "XRANGE k - + COUNT 2", "XAUTOCLAIM k g c 0 0 COUNT 5", "XINFO STREAM k")
	})
}

// Collections of cluster version 2 gain the same ranks as new ones, and removals touch few rows.
func TestRanksAndRemovalsReadFewRows(t *testing.T) {
	const size = 24_000
	for _, c := range []struct {
		add   string
		word  func(int) string
		lines []string
	}{
		{"ZADD k ", func(i int) string { return fmt.Sprintf("%d m%[1]d", i*7919%size) }, []string{
			"ZRANK k m12000", "ZREVRANK k m12000", "ZCOUNT k 100 23000", "ZRANGE k 12000 12009", "ZREVRANGE k 9000 9009",
			"ZRANGEBYSCORE k 50 +inf LIMIT 12000 10", "ZREVRANGEBYSCORE k 23000 0 LIMIT 12000 10", "ZREMRANGEBYRANK k 12000 12001",
			"ZREMRANGEBYSCORE k 3000 15000", "ZADD k 4000 m5000", "ZRANK k m20000", "ZREMRANGEBYRANK k 0 5000",
		}},
		{"RPUSH k ", func(i int) string { return fmt.Sprint(i) }, []string{
			"LREM k 1 9", "LSET k 12000 x", "LINDEX k -9000", "LRANGE k 12000 12009", "LTRIM k 5000 -5000", "LINDEX k 7000",
		}},
	} {
		for _, v := range []version.Cluster{version.V2, version.V3} {
			k := newKeyspace(t, v)
			for i := 0; i < size; i += 1000 {
				k.do("%s%s", c.add, words(i, 1000, c.word))
			}
			if k.do("LREM k 1 5"); v == version.V2 {
				header, _ := k.rows.Get(0, []byte("k"))
				if k.version = version.V3; header.Layout != nil || !header.NeedsUpkeep() {
					t.Fatalf("%sat version 2 leaves %+v", c.add, header.Layout)
				}
				k.upkeep(10)
			}
			for _, line := range c.lines {
				if reply := k.do("%s", line); reply.Kind == Error || k.read > 600 {
					t.Errorf("version %d: %s gives %.60s after reading %d rows", v, line, reply, k.read)
				}
			}
		}
	}
}
