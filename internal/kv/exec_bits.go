package kv

import (
	"encoding/binary"
	"math/bits"

	"shardkv/internal/version"
)

const (
	textBitOffset = "ERR bit offset is not an integer or out of range"
	textBit       = "ERR bit is not an integer or out of range"
	textBitPos    = "ERR The bit argument must be 1 or 0."
)

// ParseBitOffset reads an offset into Redis's largest string. Bit 0 is the
// highest bit of the first byte.
func ParseBitOffset(p []byte) (int64, string) {
	n, ok := ParseInt(p)
	if !ok || n < 0 || n >= 1<<32 {
		return 0, textBitOffset
	}
	return n, ""
}

// BitAt returns one bit. Those beyond the data are 0.
func BitAt(data []byte, offset int64) int64 {
	if offset/8 >= int64(len(data)) {
		return 0
	}
	return int64(data[offset/8] >> (7 - offset%8) & 1)
}

func (x call) getBit() Reply {
	offset, text := ParseBitOffset(x.Args[1])
	if text != "" {
		return ErrorReply(text)
	}
	v, _ := x.lookup(x.Args[0])
	if !v.IsString() {
		return replyWrongType
	}
	p := x.byteAt(v, offset/8)
	if p.Kind == Error {
		return p
	}
	return IntReply(BitAt(p.Data, offset%8))
}

// byteAt returns one byte of the command's string, or none beyond its end.
func (x call) byteAt(v Value, at int64) Reply {
	return x.slice(x.Args[0], v, min(at, v.StringSize()), min(at+1, v.StringSize()))
}

// eachWindow calls fn for the bytes of a range of the command's string until it returns false.
// The result is an Error if they cannot be read.
func (x call) eachWindow(v Value, r bitRange, fn func(offset int64, data []byte) bool) Reply {
	if v.StringSize() > MaxValue && x.allowed.limits() && (r.last-r.first)/8 > int64(x.allowed) { // it takes its turn like a large scan
		return ErrorReply(textNoRoom)
	}
	x.allowed = 0
	for from := r.first / 8; 8*from <= r.last; from += bitWindow {
		if p := x.slice(x.Args[0], v, from, min(from+bitWindow, r.last/8+1)); p.Kind == Error || !fn(from, p.Data) {
			return p
		}
	}
	return Reply{}
}

// parseSetBit checks the arguments of SETBIT and returns the offset.
func parseSetBit(c Command, value Limit) (int64, string) {
	offset, text := ParseBitOffset(c.Args[1])
	switch {
	case text != "":
		return 0, text
	case !IsWord(c.Args[2], "0") && !IsWord(c.Args[2], "1"):
		return 0, textBit
	case offset/8 >= int64(value.Bytes):
		return 0, value.Text
	}
	return offset, ""
}

func (x call) setBit() (Reply, []Write) {
	offset, text := parseSetBit(x.command(), x.Limits.String)
	if text != "" {
		return ErrorReply(text), nil
	}
	old, _ := x.lookupString(x.Args[0])
	if !old.IsString() {
		return replyWrongType, nil
	}
	p := x.byteAt(old, offset/8)
	if p.Kind == Error {
		return p, nil
	}
	was, data := BitAt(p.Data, offset%8), []byte{0}
	if copy(data, p.Data); (was == 1) != IsWord(x.Args[2], "1") {
		data[0] ^= 0x80 >> (offset % 8)
	} else if len(p.Data) > 0 {
		return IntReply(was), nil
	}
	return x.patch(x.Args[0], old, offset/8, data, IntReply(was))
}

// bitRange is a range of bit offsets, both included; empty if first > last.
type bitRange struct{ first, last int64 }

// parseBitRange reads [start [end [BYTE | BIT]]] for a value of size bytes.
func parseBitRange(args [][]byte, size int) (bitRange, string) {
	start, end, unit, ok := int64(0), int64(-1), int64(8), true
	if len(args) > 0 {
		start, ok = ParseInt(args[0])
	}
	switch {
	case len(args) > 3:
		return bitRange{}, TextSyntax
	case !ok:
		return bitRange{}, textNotInt
	case len(args) < 3, IsWord(args[2], "BYTE"):
	case IsWord(args[2], "BIT"):
		unit = 1
	default:
		return bitRange{}, TextSyntax
	}
	if len(args) > 1 {
		if end, ok = ParseInt(args[1]); !ok {
			return bitRange{}, textNotInt
		}
	}
	if start, end = clampRange(start, end, int64(size)*8/unit); start > end {
		return bitRange{0, -1}, ""
	}
	return bitRange{start * unit, (end+1)*unit - 1}, ""
}

// mask returns the bits of byte i that lie in the range.
func (r bitRange) mask(i int64) byte {
	return (0xff >> max(r.first-8*i, 0)) & (0xff << max(8*i+7-r.last, 0))
}

// countOnes counts the 1 bits of the range in some of its bytes, which begin at an offset.
func (r bitRange) countOnes(offset int64, data []byte) int {
	// Only the first and the last byte can lie partly outside the range.
	n := bits.OnesCount8(data[0] & r.mask(offset))
	i := 1
	for ; i+8 < len(data); i += 8 {
		n += bits.OnesCount64(binary.LittleEndian.Uint64(data[i:]))
	}
	for ; i < len(data); i++ {
		n += bits.OnesCount8(data[i] & r.mask(offset+int64(i)))
	}
	return n
}

// checkBitRange returns the error for the range of BITCOUNT or BITPOS, which Redis 7.4 checks before the key.
func (x call) checkBitRange(args [][]byte) string {
	if x.Version < version.BitRangeChecks {
		return ""
	}
	if x.Op == OpBitCount {
		switch len(args) {
		case 1:
			return TextSyntax
		case 3: // Unlike BITPOS, it checks the end before the unit.
			if _, ok := ParseInt(args[1]); !ok {
				return textNotInt
			}
		}
	}
	_, text := parseBitRange(args, 0)
	return text
}

func (x call) bitCount() Reply {
	if text := x.checkBitRange(x.Args[1:]); text != "" {
		return ErrorReply(text)
	}
	v, found := x.lookupString(x.Args[0])
	if !v.IsString() {
		return replyWrongType
	}
	if !found {
		return IntReply(0)
	}
	switch len(x.Args) {
	case 2:
		return ErrorReply(TextSyntax)
	case 3, 4:
		bounds, text := parseRange(x.command())
		if text != "" {
			return ErrorReply(text)
		}
		if bounds.reversed() {
			return IntReply(0)
		}
	}
	r, text := parseBitRange(x.Args[1:], int(v.StringSize()))
	if text != "" {
		return ErrorReply(text)
	}
	n := 0
	if p := x.eachWindow(v, r, func(offset int64, data []byte) bool {
		n += r.countOnes(offset, data)
		return true
	}); p.Kind == Error {
		return p
	}
	return IntReply(int64(n))
}

func (x call) bitPos() Reply {
	bit, text := parseNumber(x.Args[1])
	if text != "" {
		return ErrorReply(text)
	}
	if bit != 0 && bit != 1 {
		return ErrorReply(textBitPos)
	}
	if text := x.checkBitRange(x.Args[2:]); text != "" {
		return ErrorReply(text)
	}
	v, found := x.lookupString(x.Args[0])
	if !v.IsString() {
		return replyWrongType
	}
	if !found {
		return IntReply(-bit) // all zeros: the first 0 is at 0, and there is no 1
	}
	r, text := parseBitRange(x.Args[2:], int(v.StringSize()))
	if text != "" {
		return ErrorReply(text)
	}
	invert := byte(bit - 1) // 0xff in the search for a 0
	position := int64(-1)
	if p := x.eachWindow(v, r, func(offset int64, data []byte) bool {
		for len(data) >= 8 && binary.LittleEndian.Uint64(data) == uint64(bit-1) {
			offset, data = offset+8, data[8:]
		}
		for i, b := range data {
			if b = (b ^ invert) & r.mask(offset+int64(i)); b != 0 {
				position = 8*(offset+int64(i)) + int64(bits.LeadingZeros8(b))
				break
			}
		}
		return position < 0
	}); p.Kind == Error {
		return p
	} else if position >= 0 {
		return IntReply(position)
	}
	if bit == 0 && len(x.Args) < 4 && r.first <= r.last { // without an end, zeros follow the value
		return IntReply(r.last + 1)
	}
	return IntReply(-1)
}
