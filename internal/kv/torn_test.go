package kv

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
)

func isTorn(v View, db uint8, key string) bool {
	header, _ := v.Get(db, []byte(key))
	return IsTorn(v, db, []byte(key), header)
}

// specimen is a whole key k, and commands that reach the code of its type.
type specimen struct {
	name     string
	key      Write
	commands []Command
}

// specimens returns keys of every type and layout.
func specimens(t testing.TB) (all []specimen) {
	const (
		hash = "HGETALL k; HRANDFIELD k 3; HRANDFIELD k -5000 WITHVALUES; HSCAN k 0 COUNT 999; HSET k 1 x; HDEL k 3 a; HINCRBY k 5 1"
		set  = "SPOP k; SPOP k 2; SPOP k 9; SPOP k 200; SRANDMEMBER k 9; SRANDMEMBER k -9; SUNIONSTORE k k k; SORT k ALPHA LIMIT 1 2"
		list = "LRANGE k 300 -200; LINDEX k 500; LTRIM k 2100 -2; LTRIM k 3 -3; LREM k 0 700; LINSERT k AFTER 2300 x; RPOP k 200; LMOVE k k LEFT RIGHT"
		zset = "ZRANGE k 200 -200 REV; ZRANK k 2701; ZCOUNT k 100 5000; ZREMRANGEBYRANK k 1 2100; ZPOPMAX k 200; ZADD k 7 x 9 3; " +
			"ZRANGEBYSCORE k 9 +inf LIMIT 200 3; ZRANDMEMBER k 5; ZSCAN k 0; GEORADIUS k 0 0 99999 km COUNT 1; SORT k ALPHA LIMIT 0 1"
		stream = "XINFO STREAM k FULL; XREADGROUP GROUP g a STREAMS k 0; XREADGROUP GROUP g a STREAMS k >; XAUTOCLAIM k g b 0 0; XPENDING k g; " +
			"XTRIM k MAXLEN ~ 1; XTRIM k MINID 3; XDEL k 1 2 3; XGROUP DELCONSUMER k g a; XGROUP DESTROY k g; XADD k MAXLEN 1 * a b"
		text = "GET k; BITCOUNT k; APPEND k x; SETRANGE k 16380 abcdefgh; GETRANGE k 16000 -1; BITOP NOT k k; BITFIELD k GET u8 9; PFCOUNT k"
	)
	numbers := func(n int) string { return words(0, n, func(i int) string { return fmt.Sprint(i) }) }
	similar := words(0, 500, func(i int) string { return fmt.Sprintf("9000 %0150d", i) }) // long bounds fill the nodes of a tree
	entries := words(1, 6, func(i int) string { return fmt.Sprint("XADD k ", i, " a b;") })
	for _, s := range []struct{ name, build, commands string }{
		{"hash", "HSET k n*200 v " + numbers(200), hash},
		{"hash with times", "HSET k a b; HSETEX k PX 1 FIELDS 151 n*200 v " + numbers(300) + "; HEXPIRE k 9 FIELDS 2 4 6",
			hash + "; HLEN k; HEXPIRE k 5 FIELDS 2 a 2; HPERSIST k FIELDS 2 4 6; HGETDEL k FIELDS 2 0 4"},
		{"long element", "HSET k a x*1100000 b y", "HGETALL k; HSET k a x; HDEL k a"},
		{"set", "SADD k n*200 " + numbers(400), set},
		{"list", "RPUSH k " + numbers(9), list},
		{"indexed list", "RPUSH k " + numbers(9000) + "; LREM k 1 3000; LTRIM k 2100 -1; LPUSH k a", list},
		{"sorted set", "ZADD k 1 n*600 1 n*601 " + numbers(600) + "; ZPOPMAX k 40", zset},
		{"indexed sorted set", "ZADD k " + numbers(8000) + " " + similar + "; ZREMRANGEBYRANK k 10 2100; ZADD k 50 a", zset},
		{"stream", entries + "XGROUP CREATE k g 0; XREADGROUP GROUP g a COUNT 2 STREAMS k >; XREADGROUP GROUP g b COUNT 1 STREAMS k >", stream},
		{"long string", "SETRANGE k 4200000 x*20000; SETRANGE k 5 x*17000", text},
	} {
		o := NewOverlay(nil)
		for _, c := range parseLines(t, s.build) {
			if reply := runCommand(t, o, c); reply.Kind == Error {
				t.Fatalf("%s: %v", s.name, reply)
			}
		}
		all = append(all, specimen{s.name, o.Writes()[0], parseLines(t, s.commands+"; COPY k copy")})
	}
	return all
}

func parseLines(t testing.TB, lines string) (commands []Command) {
	for line := range strings.SplitSeq(lines, ";") {
		c, err := Parse(fields(t, line))
		if err != nil {
			t.Fatal(err)
		}
		commands = append(commands, c)
	}
	return commands
}

func storeKey(w Write) *Overlay {
	o := NewOverlay(nil)
	o.Apply([]Write{w})
	return o
}

// dumpAndLoad dumps the key k in pieces, loads them, and says whether the dump found it torn.
func dumpAndLoad(t *testing.T, from View) (torn bool) {
	key, to := []byte("k"), NewOverlay(nil)
	header, _ := from.Get(0, key)
	for cursor := []byte{}; cursor != nil; {
		load := LoadCommand(0, key, header.Type, 0, false, nil)
		cursor, torn = DumpFrom(from, 0, key, header, cursor, func(item [][]byte) bool {
			load.Args = append(load.Args, AppendItem(nil, item))
			return len(load.Args) < 100
		})
		reply, writes := Exec(to, load, 1000)
		if reply.Kind == Error && len(load.Args) > 2 {
			t.Fatalf("the dump does not load: %v", reply)
		}
		to.Apply(writes)
	}
	if isTorn(to, 0, "k") {
		t.Fatal("the loaded key is torn")
	}
	return torn
}

func TestLossOfAnyKindOfRowIsFound(t *testing.T) {
	for _, s := range specimens(t) {
		if whole := storeKey(s.key); isTorn(whole, 0, "k") || dumpAndLoad(t, whole) {
			t.Errorf("a whole %s counts as torn", s.name)
		}
		rows := s.key.Elements
		for i, row := range rows {
			if i > 0 && row.Sub[0] == rows[i-1].Sub[0] && i < len(rows)-1 {
				continue
			}
			w := s.key
			w.Elements = slices.Delete(slices.Clone(rows), i, i+1)
			if o := storeKey(w); !isTorn(o, 0, "k") || len(w.Value.discarded()) == 0 && !dumpAndLoad(t, o) {
				t.Errorf("a %s without the row %.20q counts as whole", s.name, row.Sub)
			}
		}
	}
}

// Each change keeps the number and the size of the rows.
func TestRowsThatDisagreeAreFound(t *testing.T) {
	tags := map[string]string{"set": "n", "sorted set": "m", "indexed sorted set": "i", "indexed list": "i", "stream": "gmp"}
	for _, s := range specimens(t) {
		for _, tag := range []byte(tags[s.name]) {
			w := s.key
			w.Elements = slices.Clone(w.Elements)
			row := &w.Elements[slices.IndexFunc(w.Elements, func(e Element) bool { return e.Sub[0] == tag })]
			row.Value = bytes.Clone(row.Value)
			at := len(row.Value) - 1
			if s.name == "stream" && tag == 'm' {
				at -= 2 // a short ID follows the count of its pending entries
			}
			row.Value[at] ^= 1
			if !isTorn(storeKey(w), 0, "k") {
				t.Errorf("a %s with a changed row %q counts as whole", s.name, tag)
			}
		}
	}
}

// Release 0.3.0 got past the first two commands, and never past the third.
func TestPopsWithoutRows(t *testing.T) {
	for _, c := range []struct {
		typ        Type
		line, atV3 string
	}{{List, "LPOP k", "(nil)"}, {Set, "SPOP k", `""`}, {Set, "SPOP k 2", ErrorReply(TextTorn).String()}} {
		for v, want := range map[version.Cluster]string{version.V3: c.atV3, version.V4: ErrorReply(TextTorn).String()} {
			o := storeKey(Write{Key: []byte("k"), Value: Value{Type: c.typ, Len: 100_000}})
			if got, _ := (Env{Version: v, Budget: new(NewBudget(v))}).Exec(bounded(t, o), parseLine(t, c.line)); got.String() != want {
				t.Errorf("%s at version %d: %v, want %s", c.line, v, got, want)
			}
		}
	}
}

// boundedView fails a test that reads on and on. A scan counts even if it finds nothing.
type boundedView struct {
	rowCounter
	t *testing.T
}

func bounded(t *testing.T, v View) View { return &boundedView{rowCounter{View: v}, t} }

func (v *boundedView) count() {
	v.rows++
	if v.rows > 500_000 {
		v.t.Fatal("a command reads without end")
	}
}

func (v *boundedView) Element(db uint8, key []byte, header Value, sub []byte) ([]byte, bool) {
	v.count()
	return v.View.Element(db, key, header, sub)
}

func (v *boundedView) Elements(db uint8, key []byte, header Value, r Range, fn func(sub, value []byte) bool) {
	v.count()
	v.rowCounter.Elements(db, key, header, r, fn)
}

func garble(r *rand.Rand, b []byte) []byte {
	if len(b) == 0 || r.IntN(8) == 0 {
		return bytes.Repeat([]byte{0xff}, 1+r.IntN(12))
	}
	at := r.IntN(len(b))
	if r.IntN(2) == 0 {
		return slices.Clip(b[:at+1])
	}
	b = bytes.Clone(b)
	b[at] = []byte{0, 1, 2, 0x7f, 0xff, b[at] + 1}[r.IntN(6)]
	return b
}

// tear drops or alters rows of a key, adds those of another, or alters its header.
func tear(r *rand.Rand, w, other Write) Write {
	rows := slices.Clone(w.Elements)
	tags := []byte{0}
	for _, e := range rows {
		tags = slices.Compact(append(tags, e.Sub[0]))
	}
	tag, every := tags[r.IntN(len(tags))], 1+r.IntN(3)
	chosen := func(e Element) bool { return e.Sub[0] == tag && r.IntN(every) == 0 }
	switch way := r.IntN(10); way {
	case 0:
		rows = rows[:r.IntN(len(rows)+1)]
	case 1:
		rows = rows[:min(r.IntN(3), len(rows))]
	case 2:
		rows = slices.DeleteFunc(rows, chosen)
	case 3:
		rows = append(rows, other.Elements[:min(len(other.Elements), 1000)]...)
	case 4, 5:
		for i, e := range rows {
			if way == 4 && chosen(e) {
				rows[i].Sub = garble(r, e.Sub)
			} else if way == 5 && chosen(e) {
				rows[i].Value = garble(r, e.Value)
			}
		}
	case 6:
		w.Value.Len = []int64{-1, 0, 1, w.Value.Len / 2, 100_000}[r.IntN(5)]
	case 7:
		w.Value.Bytes = []int64{-RowOverhead * w.Value.Len, 0, 1 << 40}[r.IntN(3)]
	case 8:
		w.Value.Data = garble(r, w.Value.Data)
	case 9:
		w.Value.Layout = &Layout{garble(r, w.Value.Index()), r.IntN(2) == 0, other.Value.discarded(), w.Value.FieldTimes()}
	}
	w.Elements = rows
	return w
}

// everyCommand returns a random form of each command on the key k, if a few tries give one.
func everyCommand(r *rand.Rand) (commands []Command) {
	options := regexp.MustCompile(`[A-Z]+`)
	for s := range Specs() {
		choice := append(strings.Fields("k k k 0 0 1 1 1 2 -1 150 a g - + >"), options.FindAllString(s.Doc.Syntax, -1)...)
		for range 50 {
			args := [][]byte{[]byte(s.Name)}
			for len(args) < max(s.Arity, -s.Arity) || s.Arity < 0 && r.IntN(2) == 0 {
				args = append(args, []byte(choice[r.IntN(len(choice))]))
			}
			if first := s.Keys.First; first > 0 && first < len(args) {
				args[first] = []byte("k")
			}
			if c, err := Parse(args); err == nil {
				commands = append(commands, c)
				break
			}
		}
	}
	return commands
}

// A command that loops or panics on a torn key would stop every replica, also after a restart.
func FuzzTornKey(f *testing.F) {
	all := specimens(f)
	for seed := range uint64(testsize.Pick(1, 8) * len(all)) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		r := rand.New(rand.NewPCG(seed, 0))
		s := all[seed%uint64(len(all))]
		for range 1 + r.IntN(2) {
			s.key = tear(r, s.key, all[r.IntN(len(all))].key)
		}
		base := storeKey(s.key)
		if torn := isTorn(bounded(t, base), 0, "k"); dumpAndLoad(t, bounded(t, base)) && !torn {
			t.Errorf("only the dump finds the %s torn", s.name)
		}
		v := []version.Cluster{version.V3, version.Latest}[r.IntN(2)]
		for _, c := range append(everyCommand(r), s.commands...) {
			runBounded(t, NewOverlay(base), v, c)
		}
		for _, i := range r.Perm(len(s.commands))[:3] {
			runBounded(t, base, v, s.commands[i])
		}
		for steps := 0; runBounded(t, base, v, UpkeepCommand(Key{Name: "k"})).Int == UpkeepMore; steps++ {
			if steps == 100 {
				t.Fatalf("the upkeep of the %s does not end", s.name)
			}
		}
		runBounded(t, base, v, parseLine(t, "DEL k"))
		if _, found := base.Get(0, []byte("k")); found {
			t.Errorf("DEL leaves the %s", s.name)
		}
	})
}

// runBounded executes a write as a log does, and a read both whole and in pages.
func runBounded(t *testing.T, o *Overlay, v version.Cluster, c Command) Reply {
	env := Env{Version: v, Now: 1001} // when most fields of a specimen have expired
	if c.IsWrite() {
		env.Budget = new(NewBudget(v))
	} else if c.Op.Spec().Flags.Has(FlagPages) {
		for range Pages(bounded(t, o), c, env.Now) {
		}
	}
	reply, writes := env.Exec(bounded(t, o), c)
	o.Apply(writes)
	return reply
}
