package kv_test

import (
	"bytes"
	"reflect"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/formattest"
)

const packedRows = "\x01b\x011\x01d\x00\x01f\x013"

func TestPackedRowsAreOnlyInTheStoredEncoding(t *testing.T) {
	const header = "c\x02\x01\x03\x05\x06\a\bmeta"
	v := kv.Value{Data: []byte("meta"), ExpireAt: 2, Type: kv.Hash, Len: 3, Bytes: 5, ID: 6, Revision: 7, Tombstones: 8, Packed: kv.Packed(packedRows)}
	formattest.Bytes(t, v.Append(nil), header)
	formattest.Bytes(t, v.AppendStored(nil), "p\v"+packedRows+header)
	if got, err := kv.ReadValue(v.AppendStored(nil)); err != nil || !reflect.DeepEqual(got, v) {
		t.Errorf("read %+v: %v", got, err)
	}
	for _, bad := range []string{"p", "p\x00" + header, "p\x7f" + header, "p\x01x", "p\x01x\x01\x00string", "p\x01xp\x01x" + header} {
		if _, err := kv.ReadValue([]byte(bad)); err == nil {
			t.Errorf("%q was read", bad)
		}
	}
}

func listPacked(p kv.Packed, r kv.Range) (text string) {
	p.Scan(r, func(sub, value []byte) bool {
		text += string(sub) + string(value)
		return true
	})
	return text
}

func TestPackedScan(t *testing.T) {
	for want, r := range map[string]kv.Range{
		"b1df3": {},
		"f3db1": {Reverse: true},
		"d":     {From: []byte("d"), To: []byte("f")},
		"db1":   {From: []byte("a"), To: []byte("e"), Reverse: true},
		"":      {From: []byte("g")},
	} {
		if got := listPacked(kv.Packed(packedRows), r); got != want {
			t.Errorf("%+v has %q, want %q", r, got, want)
		}
	}
	if got := listPacked(kv.Packed(packedRows[:10]), kv.Range{}); got != "b1d" {
		t.Errorf("truncated rows are read as %q", got)
	}
}

func TestPackedMerge(t *testing.T) {
	for changes, want := range map[string]string{
		"a0 d2 g4":    "a0b1d2f3g4",
		"a- b- e-":    "df3",
		"b- d- f-":    "",
		"a0 c2 e4":    "", // too large
		"d2 b1":       "",
		"a0 c2 e4 f-": "a0b1c2de4",
	} {
		var elements []kv.Element
		for change := range bytes.FieldsSeq([]byte(changes)) {
			elements = append(elements, kv.Element{Sub: change[:1], Value: change[1:], Delete: change[1] == '-'})
		}
		merged := kv.Packed(packedRows).Merge(elements, make([]byte, 20))
		if got := listPacked(merged, kv.Range{}); got != want || (merged == nil) != (want == "") {
			t.Errorf("%s gives %q, want %q", changes, got, want)
		}
	}
}
