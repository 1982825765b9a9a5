package kv

import (
	"encoding/binary"

	"shardkv/internal/version"
)

// From cluster version 8 on, a string beyond maxInline that is written whole is Paged with a single
// page of its own size. A change of its expiry then reads and writes only the header, and a read
// takes two lookups and no copy. The page is never changed in part: handlers see it as a String,
// and Exec turns the String that they write into a page again.
//
// These numbers are part of the format.
const (
	singlePageMark = 2
	maxInline      = maxUnpaged
	maxSinglePage  = min(MaxValue, MaxElement-1) // a longer element would continue in further rows
)

// SinglePageSub is the subkey of the page. It must not be changed.
var SinglePageSub = pageSub(0)

// IsSinglePage says whether v is the header of a string with a single page.
func (v Value) IsSinglePage() bool {
	if v.Type != Paged {
		return false
	}
	_, n := binary.Uvarint(v.Data)
	return n > 0 && n < len(v.Data) && v.Data[n] == singlePageMark
}

// DumpType returns the type of the items that DumpFrom gives for a value.
func (v Value) DumpType() Type {
	if v.IsSinglePage() {
		return String
	}
	return v.Type
}

// needsSinglePage says whether a write's value is too long for the row of its key. An idempotency
// record never is, since its expiry does not change and Env.Replay reads only that row.
func (x *call) needsSinglePage(w *Write) bool {
	long := len(w.Value.Data) > maxInline && len(w.Value.Data) <= maxSinglePage
	return long && w.Value.Type == String && w.DB != FunctionDB && x.Version >= version.SeparateValues && !x.keepsRow()
}

// moveToSinglePage changes the write of a String into that of a new Paged string.
func (w *Write) moveToSinglePage() {
	page := w.Value.Data
	w.Value = Value{
		Type:     Paged,
		Data:     append(binary.AppendUvarint(nil, uint64(len(page))), singlePageMark),
		ExpireAt: w.Value.ExpireAt,
		Len:      1,
		Bytes:    int64(pageSubLen + len(page)),
	}
	w.Elements = []Element{{Sub: SinglePageSub, Value: page}}
}

// inlined returns a string with a single page as a String. Any other value stays as it is, and so
// does the header of a torn key, for which ok is false.
func (x call) inlined(db uint8, key []byte, v Value) (_ Value, ok bool) {
	if !v.IsSinglePage() {
		return v, true
	}
	page, _ := x.view.Element(db, key, v, SinglePageSub)
	if int64(len(page)) != v.StringSize() {
		return v, false
	}
	return Value{Data: page, ExpireAt: v.ExpireAt}, true
}

// lookupString is lookup for a handler that uses the bytes of a string more than once. A torn key
// fails the handler when it reads them.
func (x call) lookupString(key []byte) (Value, bool) {
	v, found := x.lookup(key)
	v, _ = x.inlined(x.DB, key, v)
	return v, found
}

// GetsSeparate says whether a write would return a long value that it need not write again. In a
// batch, the dedup table would store that reply.
func (c Command) GetsSeparate(v View, now int64) bool {
	gets := c.Op.Spec().GetsSeparate
	if gets == nil {
		return false
	}
	s := Inspect(v, c.DB, now)
	s.Op = c.Op
	s.Args = c.Args
	return gets(s)
}

// getsPages is the Spec.GetsSeparate of GETEX.
func getsPages(s *Stage) bool {
	v, _ := s.lookup(s.Args[0])
	return v.Type == Paged
}
