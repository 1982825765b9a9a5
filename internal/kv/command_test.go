package kv

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// TestCounts checks the limits that a scenario cannot spell out.
func TestCounts(t *testing.T) {
	keys := func(name string, n int) [][]byte {
		args := [][]byte{[]byte(name)}
		for range n {
			args = append(args, []byte("k"))
		}
		return args
	}
	tests := []struct {
		args [][]byte
		want string
	}{
		{nil, "ERR empty command"},
		{keys("mget", MaxKeys), ""},
		{keys("mget", MaxKeys+1), textTooMany},
		{keys("del", MaxKeys*3), textTooMany},
		{keys("mset", 2*MaxKeys), ""},
		{keys("mset", 2*MaxKeys+1), "ERR wrong number of arguments for 'mset' command"},
		{keys("mget", MaxTxKeys), textTooMany},
		{keys("mget", MaxTxKeys+1), textTooMany},
		{keys("mget", MaxTxArgs+1), textTxArgs},
		{keys("msetnx", 2*MaxTxKeys+2), textTxKeys},
		{append(keys("set", 2), bytes.Fields([]byte(strings.Repeat("GET ", MaxTxArgs)))...), textTxArgs},
		{keys("mset", 2*MaxKeys+2), textTooMany},
		{append(keys("set", 2), bytes.Fields([]byte(strings.Repeat("GET ", MaxArgs)))...), textArgs},
		{append(keys("mset", 1), bytes.Split([]byte(strings.Repeat(strings.Repeat("v", 900_000)+" k ", 4)+strings.Repeat("v", 900_000)), []byte(" "))...), textCommand},
	}
	for i, test := range tests {
		c, err := Parse(test.args)
		got := ""
		if err != nil {
			got = err.Error()
		} else if got = c.Oversized(); got == "" {
			roundTrip(t, c)
		}
		if got != test.want {
			t.Errorf("%d: %q, want %q", i, got, test.want)
		}
	}
}

// TestAllocations keeps the commands of the hot path as lean as they are: they
// run for each command on every replica.
func TestAllocations(t *testing.T) {
	w := world{"k": {Data: []byte("12")}}
	tests := []struct {
		line string
		most float64
	}{
		{"GET k", 0}, {"SET k v", 1}, {"INCR k", 2}, {"APPEND k v", 2}, {"SET k v NX", 0}, {"EXISTS k", 0}, {"DEL k", 1}, {"TTL k", 0},
	}
	for _, test := range tests {
		args := fields(t, test.line)
		got := testing.AllocsPerRun(100, func() {
			c, err := Parse(args)
			if err != nil {
				t.Fatal(err)
			}
			c.Shard(shard.Map{Shards: 256})
			Exec(w, c, 1000)
		})
		if got > test.most {
			t.Errorf("%s: %v allocations, %v were enough", test.line, got, test.most)
		}
	}
}

func BenchmarkSet(b *testing.B) {
	w := world{}
	c := Command{Op: OpSet, Args: [][]byte{[]byte("key:000001"), bytes.Repeat([]byte("x"), 256)}}
	buf := make([]byte, 0, 1024)
	b.ReportAllocs()
	for b.Loop() {
		buf = c.Append(buf[:0])
		_, writes := Exec(w, c, 1)
		buf = writes[0].Value.Append(buf[:0])
	}
}

// TestWeight: a command that writes a value again weighs more than it says.
func TestWeight(t *testing.T) {
	for line, more := range map[string]int{
		"SET k v": 0, "DEL k": 0, "INCR k": 0,
		"EXPIRE k 60": rewritten, "APPEND k v": rewritten, "SETRANGE k 5 v": rewritten, "SETRANGE k 999999 v": rewritten,
		"SETBIT k 80000000 1": rewritten,
	} {
		var args [][]byte
		for _, a := range strings.Split(line, " ") {
			args = append(args, []byte(a))
		}
		c, err := Parse(args)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Weight() - c.Size(); got != more {
			t.Errorf("%s weighs %d more, want %d", line, got, more)
		}
	}
}

// A leader must not log an option that it does not know. The log decodes without the
// staged handlers, but not without a row's check. What Parse accepts must decode, even if Exec refuses it.
func TestUnknownOptionsDoNotDecode(t *testing.T) {
	for line, decodes := range map[string]bool{
		"SET k v IFDEQ old": false, "SET k v NX XX": false, "SET k v EX 1.5": false, "GETEX k KEEPTTL": false,
		"EXPIRE k 1 EQ": false, "PEXPIRE k 1 NX GT": false, "EXPIREAT k 1 EQ": false, "PEXPIREAT k 1 EQ": false,
		"SETEX k 0 v": false, "INCR k SATURATE": false, "INCRBY k 1e3": false, "INCRBYFLOAT k 0x10": false,
		"SETRANGE k 67108864 v": false, "SETBIT k 0 2": false, "LMPOP 1 k LEFT FAST": false, "COPY a b LAZY": false,

		"GETEX k EX soon": true, "GETEX k PX -1": true, "SET k v EX soon EX 1": true, "SET k v nx NX get": true,
		"SET k v PX 9223372036854775807": true, "EXPIRE k -1 XX GT": true, "INCRBYFLOAT k inf": true,
		`SETRANGE k 9999999 ""`: true,
	} {
		args := fields(t, line)
		c := Command{Op: Lookup(byName, args[0]), Args: args[1:]}
		r := wire.NewReader(c.Append(nil))
		logged := decodes || c.Op.Spec().Run != nil
		if ReadLogged(nil, r); (r.Close() == nil) != logged {
			t.Errorf("%s in a log: error %v, want it to decode: %v", line, r.Err(), logged)
		}
		r = wire.NewReader(c.Append(nil))
		ReadCommand(nil, r)
		if err := r.Close(); (err == nil) != decodes {
			t.Errorf("%s: error %v, want it to decode: %v", line, err, decodes)
		}
	}
}

// The ops of the first release keep their numbers, and no other reaches its nodes.
func TestTable(t *testing.T) {
	released := strings.Fields(`get set setex psetex setnx getset getex getdel append strlen getrange setrange incr decr incrby decrby
		incrbyfloat mget mset del unlink exists expire pexpire expireat pexpireat ttl pttl expiretime pexpiretime persist type`)
	for s := range Specs() {
		old := int(s.Op) <= len(released)
		if old && s.Name != released[s.Op-1] || old != (s.Version == version.V1) || s.Version == 0 || s.Version > version.Latest {
			t.Errorf("%s is op %d of version %d", s.Name, s.Op, s.Version)
		}
		if s.Flags.Has(FlagWrite) == s.Flags.Has(FlagReadOnly) || (s.exec == nil) == (s.Run == nil) {
			t.Errorf("%s needs a handler, and either reads or writes", s.Name)
		}
		if s.Flags.Has(FlagWrite) && s.Arity < 0 && s.Keys.Last > 0 && s.check == nil && s.Run == nil {
			t.Errorf("%s would decode with unknown options", s.Name)
		}
	}
}

// If this fails, replicas of different releases disagree on what an entry does.
func TestLoggedLimitsNeverChange(t *testing.T) {
	l := limitsOf[version.V2]
	got := []int{
		MaxKeys, MaxArgs, MaxCommand, MaxValue, MaxElement, MaxWriteReply,
		l.Reply.Bytes, l.Value.Bytes, l.Element.Bytes, l.WriteReply.Bytes, l.Write.Bytes, l.Scan.Bytes,
	}
	want := []int{1024, 131_071, 4 << 20, 1_000_000, 1_040_000, 1_040_000, 6 << 20, 1_000_000, 1_040_000, 1_040_000, 16 << 20, 256 << 20}
	if !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	r := wire.NewReader(Command{Op: OpDel, Args: make([][]byte, maxStringArgs+1)}.Append(nil))
	if ReadLogged(nil, r); r.Err() == nil {
		t.Error("an oversized command decodes")
	}
}
