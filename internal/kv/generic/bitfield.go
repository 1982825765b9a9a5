package generic

import (
	"bytes"
	"encoding/binary"
	"math/big"
	"slices"
	"strings"

	"shardkv/internal/kv"
)

// bitField is one operation of BITFIELD.
type bitField struct {
	verb, overflow        string
	signed                bool
	width, offset, number int64
}

func readBitFields(s *kv.Stage) (fields []bitField, size int64) {
	overflow := "WRAP"
	for rest := s.Args[1:]; len(rest) > 0 && !s.Failed(); {
		switch f := (bitField{verb: strings.ToUpper(string(rest[0])), overflow: overflow}); {
		case f.verb == "OVERFLOW" && len(rest) > 1:
			overflow, rest = strings.ToUpper(string(rest[1])), rest[2:]
			if overflow != "WRAP" && overflow != "SAT" && overflow != "FAIL" {
				s.Fail("ERR Invalid OVERFLOW type specified")
			}
		case f.verb == "GET" && len(rest) > 2:
			s.Fail(f.locate(rest[1], rest[2]))
			fields, rest = append(fields, f), rest[3:]
		case (f.verb == "SET" || f.verb == "INCRBY") && len(rest) > 3:
			s.Fail(f.locate(rest[1], rest[2]))
			f.number, size = s.Int(rest[3]), max(size, (f.offset+f.width+7)/8)
			fields, rest = append(fields, f), rest[4:]
		default:
			s.Fail(kv.TextSyntax)
		}
	}
	return fields, size
}

// locate reads a type such as i8, and an offset in bits or, after #, in fields.
func (f *bitField) locate(kind, offset []byte) (text string) {
	f.signed = bytes.HasPrefix(kind, []byte("i"))
	if f.signed || bytes.HasPrefix(kind, []byte("u")) {
		f.width, _ = kv.ParseInt(kind[1:])
	}
	if f.width < 1 || f.width > 64 || f.width == 64 && !f.signed {
		return "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is."
	}
	offset, inFields := bytes.CutPrefix(offset, []byte("#"))
	if f.offset, text = kv.ParseBitOffset(offset); inFields {
		f.offset *= f.width
	}
	return text
}

// wrap cuts a number to the field's width.
func (f bitField) wrap(n int64) int64 {
	if f.signed {
		return n << (64 - f.width) >> (64 - f.width)
	}
	return n & (1<<f.width - 1)
}

// result returns what SET or INCRBY stores in the place of old.
func (f bitField) result(old int64) (n int64, ok bool) {
	exact, wrapped := big.NewInt(f.number), f.wrap(f.number)
	if f.verb == "INCRBY" {
		exact, wrapped = exact.Add(exact, big.NewInt(old)), f.wrap(old+f.number)
	} else if !f.signed {
		exact.SetUint64(uint64(f.number))
	}
	least := int64(0)
	if f.signed {
		least = -1 << (f.width - 1)
	}
	switch {
	case f.overflow == "WRAP" || exact.Cmp(big.NewInt(wrapped)) == 0:
		return wrapped, true
	case exact.Sign() < 0:
		return least, f.overflow == "SAT"
	}
	return f.wrap(least - 1), f.overflow == "SAT"
}

func (f bitField) apply(data []byte) (reply kv.Reply, changed bool) {
	var old int64
	for i := range f.width {
		old = old<<1 | kv.BitAt(data, f.offset+i)
	}
	if old = f.wrap(old); f.verb == "GET" {
		return kv.IntReply(old), false
	}
	n, ok := f.result(old)
	if !ok {
		return kv.Reply{}, false
	}
	for i := range f.width {
		at := f.offset + f.width - 1 - i
		data[at/8] ^= byte((old^n)>>i&1) << (7 - at%8)
	}
	if f.verb == "SET" {
		return kv.IntReply(old), n != old
	}
	return kv.IntReply(n), n != old
}

// manyFields says whether the reply of a BITFIELD may be too long to share a dedup record.
func manyFields(c kv.Command) bool { return len(c.Args) > 256 }

func bitfield(s *kv.Stage) kv.Reply {
	fields, size := readBitFields(s)
	if size > 0 && !s.Spec().Flags.Has(kv.FlagWrite) {
		s.Fail("ERR BITFIELD_RO only supports the GET subcommand")
	} else if size > int64(s.Limits.String.Bytes) {
		s.Fail(s.Limits.String.Text)
	}
	c := s.OpenString(s.Args[0])
	if s.Failed() {
		return kv.Reply{}
	}
	existed, grown := c.Exists(), size > c.StringSize()
	var whole []byte
	if c.UsesWhole(len(fields), size) {
		whole = c.ReadAt(0, kv.MaxString)
		if size > 0 { // those bytes belong to the view
			whole = slices.Concat(whole, make([]byte, max(int(size)-len(whole), 0)))
		}
	}
	items, changed := make([]kv.Reply, len(fields)), false
	for i, f := range fields {
		var changes bool
		if whole == nil {
			items[i], changes = f.applyInPages(c)
		} else {
			items[i], changes = f.apply(whole)
		}
		changed = changed || changes || grown && f.verb != "GET" && items[i].Kind == kv.Int
	}
	if whole != nil && size > 0 {
		c.WriteAt(0, whole)
	}
	if changed {
		c.Notify(kv.EventSetBit)
	} else if grown && !existed { // every write overflowed
		c.Notify(kv.EventNew)
	}
	return kv.ArrayOf(items...)
}

// applyInPages touches only the bytes of the field.
func (f bitField) applyInPages(c *kv.Collection) (reply kv.Reply, changed bool) {
	from := f.offset / 8
	data := make([]byte, (f.offset+f.width-1)/8+1-from)
	copy(data, c.ReadAt(from, from+int64(len(data))))
	f.offset %= 8
	if reply, changed = f.apply(data); f.verb != "GET" {
		c.WriteAt(from, data)
	}
	return reply, changed
}

var bitOperators = map[string]func(a, b uint64) uint64{
	"and": func(a, b uint64) uint64 { return a & b },
	"or":  func(a, b uint64) uint64 { return a | b },
	"xor": func(a, b uint64) uint64 { return a ^ b },
	"not": func(_, b uint64) uint64 { return ^b },
}

func bitop(s *kv.Stage) kv.Reply {
	operator, not := kv.Lookup(bitOperators, s.Args[0]), kv.IsWord(s.Args[0], "NOT")
	if operator == nil {
		return s.Fail(kv.TextSyntax)
	} else if not && len(s.Args) > 3 {
		return s.Fail("ERR BITOP NOT must be called with a single source key.")
	}
	var result []byte
	for n, key := range s.Args[2:] {
		source := s.OpenString(key)
		if most := s.Limits.Write; source.StringSize() > int64(most.Bytes) { // before it takes memory
			s.Fail(most.Text)
		}
		data := source.ReadAt(0, kv.MaxString)
		result = append(result, make([]byte, max(0, len(data)-len(result)))...)
		if source.CountRead(nil, result); s.Failed() {
			break
		}
		if n > 0 || not {
			combine(result, data, operator)
		} else {
			copy(result, data)
		}
	}
	if c := s.Replace(s.Args[1], kv.String); len(result) > 0 {
		c.WriteAt(0, result)
	}
	return kv.IntReply(int64(len(result)))
}

// combine applies an operator to result and data, which counts as padded with zeros.
func combine(result, data []byte, operator func(a, b uint64) uint64) {
	order := binary.LittleEndian
	for len(data) >= 8 {
		order.PutUint64(result, operator(order.Uint64(result), order.Uint64(data)))
		result, data = result[8:], data[8:]
	}
	for i := range result {
		var b byte
		if i < len(data) {
			b = data[i]
		}
		result[i] = byte(operator(uint64(result[i]), uint64(b)))
	}
}
