package zset

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/kv/rank"
	"shardkv/internal/tooling/testsize"
)

// uncompacted is a View of one collection that keeps every tombstone, and counts
// the rows that scans step over.
type uncompacted struct {
	t      *testing.T
	header kv.Value
	rows   *kv.Overlay // each value begins with 1, or is empty for a tombstone
	steps  int
}

func (u *uncompacted) Get(uint8, []byte) (kv.Value, bool) { return u.header, u.header.Len > 0 }

func (u *uncompacted) Element(_ uint8, _ []byte, _ kv.Value, sub []byte) ([]byte, bool) {
	value, _ := u.rows.Element(0, nil, u.header, sub)
	return bytes.CutPrefix(value, []byte{1})
}

func (u *uncompacted) Elements(_ uint8, _ []byte, _ kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	u.rows.Elements(0, nil, u.header, r, func(sub, value []byte) bool {
		u.steps++
		sub = bytes.Clone(sub)
		defer clear(sub) // it is valid during the call only
		return len(value) == 0 || fn(sub, value[1:])
	})
}

func (u *uncompacted) exec(c kv.Command) kv.Reply {
	reply, writes := kv.Exec(u, c, 1)
	for _, w := range writes {
		if w.Value.ID == 0 {
			u.rows = kv.NewOverlay(nil)
			u.rows.Apply([]kv.Write{{Value: w.Value}})
		}
		w.Value.ID = 1
		u.header = w.Value
		for i, e := range w.Elements {
			if w.Elements[i].Delete = false; !e.Delete {
				w.Elements[i].Value = append([]byte{1}, e.Value...)
			}
		}
		u.rows.Apply([]kv.Write{{Value: w.Value, Elements: w.Elements}})
	}
	return reply
}

func (u *uncompacted) do(format string, args ...any) kv.Reply {
	c, err := kv.Parse(bytes.Fields(fmt.Appendf(nil, format, args...)))
	if err != nil {
		u.t.Fatal(err)
	}
	return u.exec(c)
}

func (u *uncompacted) expect(want []scored, command string) {
	u.t.Helper()
	if got, want := u.do("%s", command), scoredReply(want, true); !bytes.Equal(got.Append(nil), want.Append(nil)) {
		u.t.Fatalf("%s:\n got %v\nwant %v", command, got, want)
	}
}

// No gap hides a member, and ties come in order, however a set is churned.
func TestZSetTwin(t *testing.T) {
	for _, scores := range []int{1, 5, 1000} {
		u, r := &uncompacted{t: t}, rand.New(rand.NewPCG(41, uint64(scores)))
		var want []scored
		for range testsize.Pick(150, 1200) {
			prefix := strings.Repeat("\xff", []int{0, minGapKey, maxSortedPrefix - 1, maxSortedPrefix}[r.IntN(4)])
			e := scored{member: fmt.Append(nil, prefix, r.IntN(25)), score: float64(r.IntN(scores) - 2)}
			if at := r.IntN(len(want) + 1); r.IntN(8) == 0 {
				u.do("zremrangebyrank z %d %d", at, at+3)
				want = slices.Delete(want, at, min(at+4, len(want)))
			} else {
				u.do("zadd z %v %s", e.score, e.member)
				want = slices.DeleteFunc(want, func(old scored) bool { return bytes.Equal(old.member, e.member) })
				at, _ = slices.BinarySearchFunc(want, e, scored.compare)
				want = slices.Insert(want, at, e)
				if got := u.do("zrank z %s", e.member); got.Int != int64(at) {
					t.Fatalf("rank %v, want %d", got, at)
				}
			}
			skip := min(r.IntN(2), len(want)) // 1 makes the scan descend
			u.expect(want[skip:], fmt.Sprintf("zrange z %d -1 withscores", skip))
		}
		var items [][][]byte
		kv.DumpFrom(u, 0, nil, u.header, nil, func(item [][]byte) bool {
			items = append(items, [][]byte{bytes.Clone(item[0]), bytes.Clone(item[1])})
			return true
		})
		loaded := &uncompacted{t: t}
		loaded.exec(kv.LoadCommand(0, []byte("z"), kv.ZSet, 0, true, items))
		loaded.expect(want, "zrange z 0 -1 withscores")
		if loaded.header.Bytes != u.header.Bytes {
			t.Errorf("the churned set counts %d bytes, its copy %d", u.header.Bytes, loaded.header.Bytes)
		}
	}
}

// The cost of a round does not grow with the members that have passed through.
func TestZSetSkipsTombstones(t *testing.T) {
	const backlog, rounds = 200, 2000
	for name, w := range map[string]struct{ add, round string }{
		"delay queue":    {"NEW mNEW", "zrangebyscore z -inf NEW limit 0 1; zrem z mOLD"},
		"sliding window": {"NEW mNEW", "zremrangebyscore z 0 OLD"},
		"descending":     {"-NEW mNEW", "zpopmax z"},
		"one score":      {"0 a-prefix-that-is-longer-than-a-gap-key:NEW", "zpopmin z"},
		"stuck head":     {"0 stuck NEW mNEW", "zrange z 0 1; zrem z mOLD"},
		"priorities":     {"3NEW mNEW", "zadd z 1NEW a 2NEW b; zpopmin z 2; zpopmin z"},
		"heartbeat":      {"0 stuck NEW m", "zrange z 0 -1"},
	} {
		u := &uncompacted{t: t}
		for n := range backlog + rounds {
			script := "zadd z " + w.add
			if n >= backlog {
				script += ";" + w.round
			}
			script = strings.NewReplacer("NEW", fmt.Sprint(10_000+n), "OLD", fmt.Sprint(10_000+n-backlog)).Replace(script)
			for command := range strings.SplitSeq(script, ";") {
				u.do("%s", command)
			}
		}
		if each := u.steps / rounds; each > 5*gapSampling || u.header.Len > backlog+1 || len(u.header.Data) > 400 {
			t.Errorf("%s: %d steps a round, %d members, %d bytes of metadata", name, each, u.header.Len, len(u.header.Data))
		}
	}
}

// The longest members sort although their ties do not fit in memory at once, and a
// range of more than fewMembers takes is removed whether few or many remain.
func TestZSetOfLongestMembers(t *testing.T) {
	var all []scored
	u := &uncompacted{t: t}
	for n := range 20 {
		all = append(all, scored{member: append(make([]byte, kv.MaxValue-1, kv.MaxValue), byte('a'+n))})
		u.do("zadd z 0 %s", all[n].member)
	}
	u.expect(all[7:12], "zrange z 7 11 withscores")
	u.expect(all[9:14], "zrange z 9 13 withscores")
	if got := u.do("zpopmin z 2"); !kv.IsLimit(got) || u.header.Len != 20 {
		t.Errorf("%v, and %d members left", got, u.header.Len)
	}
	u.do("pexpireat z 99")
	u.do("zremrangebyrank z 0 5")
	u.do("zadd z -1 low 1 high")
	u.do("zremrangebyrank z 2 8")
	u.expect([]scored{all[6], all[14]}, "zrange z 1 2 withscores")
	for _, command := range []string{"zremrangebyrank z 1 -2", "zremrangebyscore z 0 0"} {
		fork := *u // a rebuild leaves the old rows alone
		if got := fork.do("%s", command); got.Int != 7 || fork.header.ExpireAt != 99 {
			t.Errorf("%s: %v, expires at %d", command, got, fork.header.ExpireAt)
		}
		fork.expect([]scored{{member: []byte("low"), score: -1}, {member: []byte("high"), score: 1}}, "zrange z 0 -1 withscores")
	}
}

func TestScoresKeepValueAndOrder(t *testing.T) {
	r, last := rand.New(rand.NewPCG(4, 1)), 0.0
	for range 5000 {
		f := zeroIfNaN(math.Float64frombits(r.Uint64()))
		parsed, _, inRange := ParseDouble(scoreText(f))
		if !inRange || parsed != f || scoredOf(scored{score: f}.key()).score != f || (f < last) != (scoreCode(f) < scoreCode(last)) {
			t.Fatalf("%v after %v: text %s, code %x", f, last, scoreText(f), scoreCode(f))
		}
		last = f
	}
}

// If this fails, a set that ZUNIONSTORE has stored gives wrong ranks.
func TestStoredSetHasRightRanks(t *testing.T) {
	for _, size := range []int{rank.MaxLeaf + 1, rank.MaxLeaf + 2, 3 * rank.MaxLeaf, 1500} {
		keys := kv.NewOverlay(nil)
		do := func(format string, args ...any) kv.Reply {
			c, err := kv.Parse(bytes.Fields(fmt.Appendf(nil, format, args...)))
			if err != nil {
				t.Fatal(err)
			}
			reply, writes := kv.Exec(keys, c, 1)
			keys.Apply(writes)
			return reply
		}
		var want []scored
		for i := range size {
			prefix := strings.Repeat("x", []int{0, 0, 0, maxSortedPrefix}[i%4]) // rows of long members are not in order
			want = append(want, scored{fmt.Append(nil, prefix, i), float64(i * 7919 % 13)})
			do("zadd source %v %s", want[i].score, want[i].member)
		}
		if got := do("zunionstore result 1 source"); got.Int != int64(size) {
			t.Fatalf("%d members: %v", size, got)
		}
		want = append(want, scored{[]byte("later"), 6})
		do("zadd result 6 later")
		slices.SortFunc(want, scored.compare)
		for i, e := range want {
			at, found := do("zrank result %s", e.member), do("zrange result %d %d", i, i)
			if at.Int != int64(i) || !bytes.Equal(found.Append(nil), scoredReply(want[i:i+1], false).Append(nil)) {
				t.Fatalf("%d members: number %d has rank %v", size, i, at)
			}
		}
	}
}
