package backup

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/version"
)

// One release patches the copy that another has saved, so both must give each item the same sort key.
// In the commands # is a number, and LONG is 1,000 bytes.
func TestFormat5SortKeysAreUnchanged(t *testing.T) {
	for _, c := range []struct{ fill, change, sum string }{
		{"APPEND k #LONG", "SETRANGE k 5000 x;SETBIT k 9000000 1",
			"e59b6e489402c4a8ecfc4b08c014e03393a9d46e2f8ba4a8ca4477d18ea466fd"},
		{"HSET k # v #LONG v", "HSET k 1 w new v;HDEL k 2 3LONG;HPEXPIREAT k 9000 FIELDS 1 4",
			"570c894a5b552a32dc40a46bebdbd2868760db9c8ebc4cddd1204b32e03e7ddd"},
		{"SADD k # #LONG", "SADD k new;SREM k 2 3LONG",
			"bb0db2759bf4d25d2c972ac8437ceba785ed73f05123791e9cf7f30a6d6d11c6"},
		{"RPUSH k #LONG", "LPUSH k a;RPOP k;LSET k 5 b;LINSERT k BEFORE 9LONG c;LREM k 1 20LONG",
			"225f40c6e3d20f21d494a4e9e853e6b87e6940c3ba90c41a6b8ba23c3aed6620"},
		{"ZADD k # # #.5 #LONG", "ZADD k -1 1 inf new;ZREM k 2 3LONG",
			"80b8b37b2fd00e3dca21bb5bbe218df860496a4eee825e7efb95033b4287b853"},
		{"XADD k #-1 f LONG", "XADD k 900 f v;XDEL k 5-1;XGROUP CREATE k g 0;XREADGROUP GROUP g c COUNT 2 STREAMS k >",
			"44932e87a5fbfc4ba46e2dfa673bc2099cbfe201ec11f6e10651749064d75034"},
	} {
		formattest.Bytes(t, sumOfPatch(t, version.V7, 140, c.fill, c.change), c.sum)
	}
}

// sumOfPatch repeats fill, saves the key k, changes it and saves a patch. It sums the records.
func sumOfPatch(t *testing.T, v version.Cluster, times int, fill, change string) []byte {
	r := newReplica(t)
	r.m.Step(&r.rows, machine.EncodeUpgrade(r.now, v))
	do := func(lines string, number int) {
		words := strings.NewReplacer("#", fmt.Sprint(number), "LONG", strings.Repeat("x", 1000))
		r.do(0, strings.Split(words.Replace(lines), ";")...)
	}
	sum := sha256.New()
	save := func(parent *Pin, want Form) *Pin {
		p := r.pin()
		p.Source.Patches = true
		keys, _ := changes(t, p, parent, PageBytes, false)
		for _, rec := range keys[kv.Key{Name: "k"}] {
			if rec.Form != want {
				t.Errorf("%s: a record has the form %q, want %q", fill, rec.Form, want)
			}
			sum.Write(rec.Append(nil))
		}
		return &p
	}
	for i := range times {
		do(fill, i)
	}
	parent := save(nil, Keyed)
	do(change, 0)
	save(parent, Patch)
	return fmt.Appendf(nil, "%x", sum.Sum(nil))
}
