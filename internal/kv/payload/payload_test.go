package payload_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc64"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
	"shardkv/internal/kv/payload"
	"shardkv/internal/rdb"
	"shardkv/internal/resp"
	"shardkv/internal/version"
)

var inTransaction = kv.Env{Version: version.Latest, Now: 1000, InTx: true}

func parse(words ...string) (kv.Command, error) {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	cmd, err := kv.Parse(args)
	if err != nil || cmd.Op != kv.OpRestore {
		return cmd, err
	}
	return payload.Unpack(cmd, func(int) error { return nil })
}

func run(keys *kv.Overlay, words ...string) string {
	cmd, err := parse(words...)
	if err != nil {
		return err.Error()
	}
	reply, writes := inTransaction.Exec(keys, cmd)
	keys.Apply(writes)
	return string(reply.Data)
}

func encode(t kv.Type, lines ...string) string {
	var items [][][]byte
	for _, line := range lines {
		items = append(items, bytes.Split([]byte(line), []byte(" ")))
	}
	return string(rdb.Encode(t, slices.Values(items)))
}

func numbered(n int, format string) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf(format, i+1))
	}
	return lines
}

var small = []string{
	string(encodeString(nil)),
	encode(kv.Hash, numbered(20, "f%d v")...),
	encode(kv.Hash, "f v", "g w  2000"),
	encode(kv.Set, numbered(20, "m%d")...),
	encode(kv.List, "a", "", "a"),
	encode(kv.ZSet, "a -inf", "b 5e-324", "c inf"),
	encode(kv.Stream, "stream 3-0 3-0 3", "entry 1-9 f v", "group g 2-0 2", "consumer g c 5 -1", "pending g 3-0 c 5 7"),
}

func TestOnlyItemsAreLogged(t *testing.T) {
	large := []string{string(encodeString(make([]byte, 5<<20))), encode(kv.List, numbered(25_000, "%d")...)}
	for i, payload := range slices.Concat(small, large) {
		keys := kv.NewOverlay(nil)
		if reply := run(keys, "restore", "k", "0", payload); reply != "OK" || run(keys, "dump", "k") != payload {
			t.Fatalf("payload %d: %s, %.100q", i, reply, run(keys, "dump", "k"))
		}
		cmd, _ := parse("restore", "k", "0", payload, "replace")
		reply, _ := kv.Env{Version: version.Latest, Budget: kv.MinimalBudget()}.Exec(keys, cmd)
		size, _ := cmd.Packed()
		got := []bool{bytes.Contains(cmd.Append(nil), []byte(payload)), cmd.Oversized() != "", size > kv.MaxValue, reply.Kind == kv.Error}
		if slices.Contains(got, i < len(small)) {
			t.Errorf("payload %d: kept, oversized, measured, refused by the log: %v", i, got)
		}
	}
}

func TestARefusalKeepsTheOldKey(t *testing.T) {
	keys := kv.NewOverlay(nil)
	run(keys, "set", "k", "old")
	for _, c := range []struct{ payload, want string }{
		{encode(kv.Set, "a", "a"), "Bad data"},
		{encode(kv.Hash, "f 1", "f 2  2000"), "Bad data"},
		{encode(kv.ZSet, "a 1", "a 2"), "Bad data"},
		{encode(kv.Set, append(numbered(25_000, "%d"), "1")...), "Bad data"},
		{encode(kv.Set, strings.Repeat("x", kv.MaxValue+1)), "exceeds maximum"},
		{encode(kv.List, strings.Repeat("x", kv.MaxLongValue+1)), "exceeds maximum"},
		{encode(kv.Stream, "group "+strings.Repeat("x", 1001)+" 0-0 0"), "exceeds maximum"},
	} {
		if got := run(keys, "restore", "k", "0", c.payload, "replace"); !strings.Contains(got, c.want) || run(keys, "get", "k") != "old" {
			t.Errorf("%.30q: got %q, want %q", c.payload, got, c.want)
		}
	}
}

func TestExpiryThatOnlyLogTimeHasPassed(t *testing.T) {
	clocks := kv.Clocks{Log: 90_000, Wall: 1000}
	if cmd, _ := parse("restore", "k", "0", encode(kv.Hash, "f v  50000")); !clocks.Refuses(cmd) {
		t.Error("a field would be lost")
	}
	for option, want := range map[string]bool{"absttl": true, "replace": false} {
		cmd, _ := parse("restore", "k", "50000", small[0], option)
		if clocks.Refuses(cmd) != want {
			t.Errorf("with %s, want %t", option, want)
		}
	}
}

func TestRestoreWakesLikeOtherWritesOfItsType(t *testing.T) {
	for i, want := range []bool{false, false, false, false, true, true, true} {
		cmd, _ := parse("restore", "k", "0", small[i])
		if cmd.Wakes() != want {
			t.Errorf("payload %d: want %t", i, want)
		}
	}
}

func TestDumpOfTheLongestStringFitsAnArgument(t *testing.T) {
	if size := len(encodeString(make([]byte, kv.MaxString))); size > resp.MaxArg {
		t.Errorf("it has %d bytes", size)
	}
}

func allocated() int {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.TotalAlloc)
}

func TestMemoryIsReservedBeforeItIsUsed(t *testing.T) {
	const slack = 256 << 10
	wide := []byte(encode(kv.Stream, "stream 1-0 0-0 1", "entry 1-0"+strings.Repeat(" ", 200_000)))
	start, reserved := allocated(), 0
	check := func(more int) error {
		if used := allocated() - start; used > 2*reserved+slack { // half of it may be garbage
			t.Errorf("%d bytes are used, and %d reserved", used, reserved)
		}
		reserved += more
		return nil
	}
	cmd, _ := kv.Parse([][]byte{[]byte("restore"), []byte("k"), []byte("0"), wide})
	unpacked, err := payload.Unpack(cmd, check)
	check(0)
	if size, _ := unpacked.Packed(); err != nil || size < reserved/2 {
		t.Errorf("its transaction would reserve %d of %d bytes: %v", size, reserved, err)
	}
	if _, err := payload.Unpack(cmd, func(int) error { return io.EOF }); err != io.EOF {
		t.Errorf("without memory: %v", err)
	}
}

// A payload with a right checksum is refused, or makes a key that is whole and can be dumped.
func FuzzRestore(f *testing.F) {
	for _, payload := range small {
		f.Add([]byte(payload[:len(payload)-8]))
	}
	table := crc64.MakeTable(0x95ac9329ac4bc9b5)
	f.Fuzz(func(t *testing.T, body []byte) {
		keys := kv.NewOverlay(nil)
		payload := binary.LittleEndian.AppendUint64(slices.Clip(body), ^crc64.Update(1<<64-1, table, body))
		reply := run(keys, "restore", "k", "0", string(payload))
		header, found := keys.Get(0, []byte("k"))
		if !found {
			return
		}
		_, torn := kv.DumpFrom(keys, 0, []byte("k"), header, nil, func([][]byte) bool { return true })
		again := run(keys, "restore", "copy", "0", run(keys, "dump", "k"))
		if reply != "OK" || torn || again != "OK" || run(keys, "dump", "copy") != run(keys, "dump", "k") {
			t.Fatal(reply, torn, again)
		}
	})
}

func encodeString(value []byte) []byte {
	return rdb.EncodePieces(len(value), slices.Values([][]byte{value}))
}
