package backup

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// Most items ascend, so that a load appends them. Some repeat a member or go back.
func TestLoadedSortedSetEqualsAnAddedOne(t *testing.T) {
	added, loaded, rnd := newReplica(t), newReplica(t), rand.New(rand.NewPCG(1, 2))
	loaded.m.Step(&loaded.rows, machine.EncodeUpgrade(loaded.now, version.Latest))
	for next := 1; next < 6000; {
		rec, line := Record{Key: []byte("z"), Type: kv.ZSet}, "ZADD z"
		for range 1 + rnd.IntN(400) {
			next++
			member, score := next, next
			if rnd.IntN(500) == 0 {
				member = rnd.IntN(next)
			} else if rnd.IntN(500) == 0 {
				score = rnd.IntN(next)
			}
			name := fmt.Sprint(member, strings.Repeat("x", member%3*300))
			rec.Add([][]byte{[]byte(name), kv.IntText(int64(score))})
			line += fmt.Sprint(" ", score, " ", name)
		}
		added.do(0, line, "ZPOPMAX z 1")
		loaded.load(bytes.Repeat(rec.Append(nil), 1+rnd.IntN(2)))
		loaded.do(0, "ZPOPMAX z 1")
	}
	if !bytes.Equal(loaded.export(onlyShard, PageBytes), added.export(onlyShard, PageBytes)) {
		t.Fatal("the members differ")
	}
	for i := 0; i < 6000; i += 57 {
		for _, line := range []string{fmt.Sprintf("ZRANGE z %d %[1]d", i), fmt.Sprint("ZRANK z ", i), fmt.Sprint("ZRANK z ", i+2, strings.Repeat("x", 600))} {
			_, want := added.m.Publish().Read(&added.rows, 0, added.parse(0, line))
			_, got := loaded.m.Publish().Read(&loaded.rows, 0, added.parse(0, line))
			if !bytes.Equal(got.Append(nil), want.Append(nil)) {
				t.Fatalf("%.30s differs", line)
			}
		}
	}
}
