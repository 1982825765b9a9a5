package kv

import (
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/tooling/testsize"
)

// A panic in a handler would stop every replica. Each command gets the words of its
// syntax, keys of every type and extreme numbers, in random order.
func TestNoArgumentsBreakAHandler(t *testing.T) {
	base := NewOverlay(nil)
	for line := range strings.SplitSeq(`SET string 1; SET bitmap 1; HSET hash a 1 g x; RPUSH list a 0 1 g 2; LREM list 1 0; SADD set a 1 2;
		RPUSH generic 2 1; ZADD sorted-set 1 a 1 g inf 2; XADD stream 1 a 1; XADD stream 2 a 1; XGROUP CREATE stream g 0;
		XREADGROUP GROUP g a COUNT 1 STREAMS stream >`, ";") {
		runLine(t, base, "%s", line)
	}
	odd := fields(t, `0 0 1 1 1 2 2 -1 -2 a g g "" - + * $ > ~ (1 [a inf -inf 1e308 i64 u1 #1 x*600 `+
		`9223372036854775807 -9223372036854775807 -9223372036854775808 18446744073709551615 string list set`)
	random, options := rand.New(rand.NewPCG(1, 2)), regexp.MustCompile(`[A-Z]+`)
	for s := range Specs() {
		key := []byte(s.Doc.Group)
		words := slices.Concat(odd, slices.Repeat(append(options.FindAll([]byte(s.Doc.Syntax), -1), key), 4))
		for range testsize.Pick(50, 1000) {
			args := [][]byte{[]byte(s.Name)}
			for len(args) < max(s.Arity, -s.Arity) || s.Arity < 0 && random.IntN(5) < 3 {
				args = append(args, words[random.IntN(len(words))])
			}
			if first := s.Keys.First; first > 0 && first < len(args) && random.IntN(4) > 0 {
				args[first] = key
			}
			if c, err := Parse(args); err == nil {
				checkEffects(t, NewOverlay(base), c)
				checkCuts(t, base, c)
			} else if c := (Command{Op: s.Op, Args: args[1:]}); s.fits(len(c.Args)) { // as in a log
				c.AllKeys()
				if reply, writes := Exec(base, c, 1000); reply.Kind != Error || len(writes) > 0 {
					t.Fatalf("%q is refused with %v, but answers %v", args, err, reply)
				}
			}
		}
	}
}

func checkEffects(t *testing.T, o *Overlay, c Command) {
	c.Timeout()
	c.Split(shard.Map{Shards: 4})
	reply := runCommand(t, o, c)
	for _, w := range o.Writes() {
		if reply.Kind == Error || !c.IsWrite() || !slices.Contains(c.AllKeys(), Key{w.DB, string(w.Key)}) {
			t.Fatalf("%s %q answers %v and writes %q", c.Name(), c.Args, reply, w.Key)
		}
		if !w.Delete && isTorn(o, w.DB, string(w.Key)) {
			t.Fatalf("%s %q tears %q", c.Name(), c.Args, w.Key)
		}
		size := 0
		o.Elements(w.DB, w.Key, w.Value, Range{}, func(sub, value []byte) bool { size += len(sub) + len(value); return true })
		if int64(size) != w.Value.Bytes {
			t.Fatalf("%s %q leaves %d bytes and counts %d", c.Name(), c.Args, size, w.Value.Bytes)
		}
	}
}
