package kv_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/testsize"
	"shardkv/internal/version"
)

// longValueForms use the strings a and b and the hashes h and i. V stands for a value, and T for a time.
var longValueForms = strings.Split("SET a V;SET b V PX T;SET a V KEEPTTL GET;SET a V IFEQ V;MSET a V b V;MSETEX 2 a V b V KEEPTTL;GETSET b V;"+
	"GET a;MGET a b h;STRLEN a;GETRANGE b 19000 21000;GETBIT a 170000;BITCOUNT a;BITPOS b 1 100;BITFIELD_RO a GET u8 9;INCR a;PFCOUNT b;"+
	"APPEND a x;APPEND b V;SETRANGE a 0 V;SETRANGE b 7 x;SETBIT a 9 1;BITOP XOR b a b;GETDEL b;DEL a;RENAME a b;COPY b a REPLACE;DUMP a;TYPE a;"+
	"PEXPIRE a T;PEXPIREAT b T;PERSIST a;GETEX a PX T;GETEX b PERSIST;PTTL a;LPUSH a x;SET h V;DEL h;"+
	"HSET h f V;HSET h g V k V;HSETEX h PX T FIELDS 2 f V g V;HSETEX h KEEPTTL FIELDS 1 f V;HPEXPIRE h T FIELDS 3 f g f;HPERSIST h FIELDS 1 f;"+
	"HGETEX h PX T FIELDS 2 f k;HGETEX h PERSIST FIELDS 1 g;HGETEX h PXAT 1 FIELDS 1 k;HGETDEL h FIELDS 1 g;HDEL h f;HINCRBY h f 1;"+
	"HGET h f;HGETALL h;HKEYS h;HSTRLEN h g;HSCAN h 0 COUNT 1;HRANDFIELD h 9 WITHVALUES;HPTTL h FIELDS 2 f g;COPY h i REPLACE;HVALS i;DUMP h", ";")

// If this fails, clients or backups can tell that a value is stored apart from its expiry.
func TestSeparateValuesAnswerAsBefore(t *testing.T) {
	var values [][]byte
	for i, size := range []int{1, 20 << 10, 20<<10 + 1, 30_000, 30_000, 300_000, kv.MaxValue, kv.MaxValue + 100_000} {
		values = append(values, make([]byte, size))
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(values[i])
	}
	for seed := range testsize.Pick[uint64](2, 30) {
		rng := rand.New(rand.NewPCG(seed, 0))
		before, after := newPagedKeys(t), newPagedKeys(t)
		before.env.Version = version.V7
		after.env.Version = version.V7
		for step := range 400 {
			if step == 40 {
				after.env.Version = version.V8
			}
			before.env.Now += 10
			after.env.Now += 10
			form := longValueForms[rng.IntN(len(longValueForms))]
			var words []any
			for _, word := range strings.Fields(form) {
				switch word {
				case "V":
					words = append(words, values[rng.IntN(len(values))])
				case "T":
					words = append(words, 1+rng.IntN(900))
				default:
					words = append(words, word)
				}
			}
			if got, want := after.do(words...).Append(nil), before.do(words...).Append(nil); !bytes.Equal(got, want) {
				t.Fatalf("seed %d, step %d, %s: %.80q, want %.80q", seed, step, form, got, want)
			}
			for _, key := range []string{"a", "b", "h", "i"} {
				if step%10 == 0 && !bytes.Equal(after.dump(key), before.dump(key)) {
					t.Fatalf("seed %d, step %d, %s: a backup of %s differs", seed, step, form, key)
				}
			}
		}
	}
}

// dump returns what a backup holds of a key, which must not be torn.
func (k *pagedKeys) dump(name string) []byte {
	key := []byte(name)
	header, found := k.Get(0, key)
	if !found {
		return nil
	}
	all := fmt.Append(nil, header.DumpType().Name(), header.ExpireAt)
	_, torn := kv.DumpFrom(k, 0, key, header, nil, func(item [][]byte) bool {
		all = kv.AppendItem(all, item)
		return true
	})
	if torn || kv.IsTorn(k, 0, key, header) {
		k.t.Fatalf("%s is torn", name)
	}
	return all
}

func TestExpiriesLeaveLongValuesAlone(t *testing.T) {
	for _, size := range []int{20<<10 + 1, 900_000, kv.MaxValue, 3_000_000} {
		k, value := newPagedKeys(t), bytes.Repeat([]byte{'x'}, size)
		k.env.Version = version.V7
		k.want("OK", "SET", "old", value)
		k.env.Version = version.V8
		k.want(1, "PEXPIRE", "old", 500) // These two move their values, once.
		k.want(1, "HSET", "h", "old", value)
		k.do("HPEXPIRE", "h", 500, "FIELDS", 1, "old")
		k.want("OK", "SET", "new", value)
		k.want(1, "HSETEX", "h", "PX", 500, "FIELDS", 1, "new", value)
		for _, form := range []string{
			"EXPIRE %s 9", "PERSIST %s", "PEXPIREAT %s 7000 NX", "TTL %s",
			"HEXPIRE h 9 FIELDS 1 %s", "HPERSIST h FIELDS 1 %s", "HPEXPIREAT h 7000 FIELDS 1 %s", "HTTL h FIELDS 1 %s",
		} {
			for _, name := range []string{"old", "new"} {
				cmd, err := kv.Parse(bytes.Fields(fmt.Appendf(nil, form, name)))
				k.touched = 0
				if reply := k.exec(cmd); err != nil || reply.Kind == kv.Error || k.touched > 400 {
					t.Errorf("%s of %d bytes reads and writes %d: %s, %v", cmd.Args, size, k.touched, reply.Data, err)
				}
			}
		}
		k.want(value, "GET", "old")
		k.want(value, "HGET", "h", "old")
	}
}

func TestMissingValueRowsAreTorn(t *testing.T) {
	value := bytes.Repeat([]byte{'x'}, 30_000)
	for write, read := range map[string]string{"SET k": "GET k", "HSETEX k PX 9 FIELDS 1 f": "HGET k f"} {
		cmd, _ := kv.Parse(append(bytes.Fields([]byte(write)), value))
		k := newPagedKeys(t)
		_, writes := kv.Exec(k, cmd, 0)
		writes[0].Elements = slices.DeleteFunc(writes[0].Elements, func(e kv.Element) bool { return len(e.Value) >= len(value) })
		k.Apply(writes)
		cmd, _ = kv.Parse(bytes.Fields([]byte(read)))
		header, _ := k.Get(0, []byte("k"))
		if reply := k.exec(cmd); string(reply.Data) != kv.TextTorn || !kv.IsTorn(k, 0, []byte("k"), header) {
			t.Errorf("%s: %.80q", read, reply.Data)
		}
		k.want(1, "DEL", "k")
	}
}

// A transaction stores the record by a command, and a logged copy of its command reads it.
func TestLongRepliesOfOnceAreReplayed(t *testing.T) {
	k, want := newPagedKeys(t), kv.BulkReply(bytes.Repeat([]byte{'x'}, 30_000))
	k.env.Version = version.V8
	once := &kv.Once{Key: []byte("record"), Number: 1, Window: 1000}
	once.Run(k.exec, func() (kv.Reply, bool) { return want, true })
	if got, replayed := k.env.Replay(k, once); !replayed || !bytes.Equal(got.Data, want.Data) {
		t.Errorf("the record has %.80q", got.Data)
	}
}
