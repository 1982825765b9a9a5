package rdb

import (
	"bytes"
	"encoding/binary"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/kv"
)

// The tests of package rediscopy compare with real servers.

func seal(body string) []byte {
	if strings.HasPrefix(body, string(rune(hashValkeyTimes))) {
		return appendFooter([]byte(body), versionValkey9)
	}
	return appendFooter([]byte(body), versionRedis88)
}

func fileOf(records string) []byte {
	b := []byte("REDIS0014" + records + "\xff")
	return binary.LittleEndian.AppendUint64(b, checksum(0, b))
}

func pack(words string) string {
	var l listpack
	for word := range strings.FieldsSeq(words) {
		l.addString([]byte(word))
	}
	return string(l.appendTo(nil))
}

func ms(n int64) string { return string(appendTime(nil, n)) }

// encoded returns the body for items, which are words between commas.
func encoded(t kv.Type, text string) string {
	var items [][][]byte
	for item := range strings.SplitSeq(text, ",") {
		items = append(items, bytes.Split([]byte(item), []byte(" ")))
	}
	payload := Encode(t, slices.Values(items))
	return string(payload[:len(payload)-footerBytes])
}

func decoded(payload []byte) (items [][][]byte, s Summary, err error) {
	s, err = Decode(payload, func(item [][]byte) error {
		items = append(items, slices.Clone(item))
		return nil
	})
	return items, s, err
}

func render(items [][][]byte) (lines []string) {
	for _, item := range items {
		lines = append(lines, string(bytes.Join(item, []byte(" "))))
	}
	return lines
}

// repeated returns a compressed string of 1 + 264 × matches times "x".
func repeated(matches int) string {
	return string(appendLengths([]byte{stringLZF}, uint64(2+3*matches), uint64(1+264*matches))) + "\x00x" + strings.Repeat("\xe0\xff\x00", matches)
}

const (
	ziplist     = "\x11\x11\x00\x00\x00\x0d\x00\x00\x00\x02\x00" + "\x00\x01a" + "\x03\xfe\xfd" + "\xff"
	streamItems = "entry 1-9 f v,entry 2-0 g 1 h 2,stream 3-0 3-0 3,group g 2-0 2,consumer g c 5 -1,pending g 1-9 c 5 7"
	emptyStream = "\x15\x00\x00\x00\x00\x00\x00\x00\x00\x00" // without its groups
	huge        = "\x81\x7f\xff\xff\xff\xff\xff\xff\xff"
)

var (
	rawID      = string(streamID{1, 1}.appendRaw(nil))
	onePending = emptyStream + "\x01\x01g\x00\x00\x00\x01" + rawID + ms(1) + "\x01" // without its consumers
)

var valid = []struct{ body, items string }{
	{"\x00\x00", ""},
	{"\x00\xc1\x00\x80", "-32768"},
	{"\x00" + repeated(300), strings.Repeat("x", 79201)},
	{"\x03\x02\x01a\x031.5\x01b\xff", "a 1.5,b -Inf"},
	{"\x0a" + ziplist, "a,-3"},
	{"\x0b\x0c\x02\x00\x00\x00\x02\x00\x00\x00\xff\xff\x07\x00", "-1,7"},
	{"\x0c" + ziplist, "a -3"},
	{"\x0d" + ziplist, "a -3"},
	{"\x0e\x01" + ziplist, "a,-3"},
	{"\x10" + pack("f v"), "f v"},
	{"\x11" + pack("m inf"), "m +Inf"},
	{"\x12\x02\x01\x01a\x02" + pack("b c"), "a,b,c"},
	{"\x14" + pack("a b"), "a,b"},
	{"\x16\x02\x01f\x01v" + ms(-1) + "\x01g\x01w" + ms(9), "f v,g w  9"},
	{"\x19" + ms(9) + pack("g w 9 f v 0"), "g w  9,f v"},
	{"\xf3\x01name\x02\x07\x00" + "\x00\x01v", "v"},
	{encoded(kv.Hash, "f v,g w  9,h x  7"), "f v,g w  9,h x  7"},
	{encoded(kv.ZSet, "a 5e-324"), "a 5e-324"},
	{encoded(kv.Stream, streamItems), streamItems},
	{onePending + "\x01\x01c" + ms(1) + ms(1) + "\x01" + rawID, "stream 0-0 0-0 0,group g 0-0 0,consumer g c 1 1,pending g 1-1 c 1 1"},
}

func TestEncodings(t *testing.T) {
	for _, c := range valid {
		items, _, err := decoded(seal(c.body))
		if got := strings.Join(render(items), ","); err != nil || got != c.items {
			t.Errorf("%.40q: got %.100q, %v", c.body, got, err)
		}
		for end := range min(len(c.body), 200) {
			if _, _, err := decoded(seal(c.body[:end])); !errors.Is(err, ErrDamaged) {
				t.Errorf("%q: got %v", c.body[:end], err)
			}
		}
	}
}

func TestAbsurdContentIsRefusedInLittleMemory(t *testing.T) {
	for _, c := range []struct{ body, want string }{
		{"\x00" + huge, "ends too early"},
		{"\x01" + huge + "\x01a", "ends too early"},
		{"\x00\xc3\x02" + huge + "\x00x", "impossible length"},
		{"\x00\xc3\x02\x03\x20\x00", "before its start"},
		{"\x00\xc3\x03\x01\x01xy", "longer than it says"},
		{"\x00" + repeated(300_000), "its value has"},
		{"\x01\x01" + repeated(20_000), "its element has"},
		{"\x14" + repeated(300_000), "wrong size"},
		{"\x15\x01\x10" + rawID + repeated(1_200_000), "expands to more"},
		{"\xf3\x01name\x05" + repeated(1_200_000) + "\x00" + "\x00\x01v", "expands to more"},
		{"\x02\x00", "is empty"},
		{"\x00\x01ab", "data follows"},
		{"\x63", "unknown type"},
		{"\x10" + pack("f"), "unknown form"},
		{"\x11" + pack("m nan"), "not a number"},
		{encoded(kv.ZSet, "m nan"), "not a number"},
		{"\x19" + ms(1) + pack("f v -5"), "out of range"},
		{encoded(kv.Stream, "entry 2-0 f v,entry 1-0 f v,stream 2-0 0-0 2"), "out of order"},
		{encoded(kv.Stream, "entry 2-0 f v,stream 1-0 0-0 1"), "counters contradict"},
		{encoded(kv.Stream, "entry 2-0,stream 2-0 0-0 1"), "no fields"},
		{encoded(kv.Stream, streamItems+",pending g 1-9 d 5 7"), "contradict its group"},
		{emptyStream + "\x02" + strings.Repeat("\x01g\x00\x00\x00\x00\x00", 2), "occurs twice"},
		{emptyStream + "\x01\x01g\x00\x00\x00\x80\x00\x10\x00\x00", "ends too early"},
		{onePending + "\x00", "no consumer"},
	} {
		payload := seal(c.body)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, _, err := decoded(payload)
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), c.want) || took > 4*chunkBytes {
			t.Errorf("%.40q: got %v in %d bytes, want %q", c.body, err, took, c.want)
		}
	}
}

func scan(data []byte) (f *File, keys []*Key, err error) {
	f, err = Open(bytes.NewReader(data), int64(len(data)))
	if err == nil {
		err = f.Scan(func(k *Key) error {
			keys = append(keys, k)
			return nil
		})
	}
	return f, keys, err
}

var records = "\xfa\x01a\x01b" + "\xf7\x01\x02\x01\x05\x01x\x00" + "\xf5\x04code" + "\xfe\x03\xfb\x01\x01\xf4\x00\x01\x01" +
	"\xfc" + ms(9) + "\xf9\x05\x00\x01k\x01v" + "\x07\x01m\x00\x04" + ms(0) + "\x00"

func TestEveryCutAndFlipOfAFileIsFound(t *testing.T) {
	good := fileOf(records)
	_, keys, err := scan(append(slices.Clone(good), strings.Repeat("a", transferMark)...))
	if err != nil || len(keys) != 3 || !keys[0].Library || keys[1].DB != 3 || keys[1].ExpireAt != 9 || keys[2].ExpireAt != 0 || keys[2].Refusal == nil {
		t.Fatal(keys, err)
	}
	for bit := range 8 * len(good) {
		flipped := slices.Clone(good)
		flipped[bit/8] ^= 1 << (bit % 8)
		for _, bad := range [][]byte{flipped, good[:bit/8]} {
			if _, _, err := scan(bad); err == nil {
				t.Errorf("%q was accepted", bad)
			}
		}
	}
}

func TestChecksumAtTheEdgeOfAChunk(t *testing.T) {
	for size := chunkBytes - 30; size < chunkBytes; size++ {
		if _, _, err := scan(fileOf(string(appendString([]byte("\x00\x01k"), make([]byte, size))))); err != nil {
			t.Error(size, err)
		}
	}
}

// What is decoded can be encoded, and then decodes to the same.
func FuzzPayload(f *testing.F) {
	for _, c := range valid {
		f.Add(c.body)
	}
	f.Fuzz(func(t *testing.T, body string) {
		_ = DecodeLibraries(seal(body), func(string) error { return nil }) // it must not panic
		items, s, err := decoded(seal(body))
		if err != nil || s.Type == kv.String {
			return
		}
		again, _, err := decoded(Encode(s.Type, slices.Values(items)))
		got := render(again)
		for _, line := range render(items) {
			if !slices.Contains(got, line) {
				t.Fatalf("%q is lost: %v", line, err)
			}
		}
	})
}

// The keys of a file that passes can be read again, and restored.
func FuzzFile(f *testing.F) {
	f.Add(records)
	for _, c := range valid {
		f.Add(c.body[:1] + "\x01k" + c.body[1:])
	}
	f.Fuzz(func(t *testing.T, records string) {
		_, keys, err := scan(fileOf(records))
		for _, k := range keys {
			if err != nil || k.Refusal != nil || k.Items == 0 {
				continue
			}
			payload, readErr := k.Payload()
			_, s, decodeErr := decoded(payload)
			if err := errors.Join(readErr, decodeErr, k.Visit(func([][]byte) error { return nil })); err != nil || s != k.Summary {
				t.Fatal(k, s, err)
			}
		}
	})
}

func TestNewerFormatsAreReadAsFarAsKnown(t *testing.T) {
	for _, version := range []int{versionRedis88 + 1, versionValkey9 + 1} {
		if s, err := Decode(appendFooter([]byte("\x00\x01v"), version), nil); err != nil || s.Type != kv.String {
			t.Errorf("a string of version %d: %v", version, err)
		}
		if _, err := Decode(appendFooter([]byte("\x28\x01v"), version), nil); !errors.As(err, new(Unreadable)) || !strings.Contains(err.Error(), "type 40") {
			t.Errorf("an unknown type of version %d: %v", version, err)
		}
	}
}
