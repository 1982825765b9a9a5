package settings

import (
	"testing"

	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
)

func TestVersion6IsUnchanged(t *testing.T) {
	edit := CacheEdit{From: 2, To: Caches{Num: 3, List: []Cache{{DB: 4, Size: 500, Volatile: true}, {DB: 200, Size: 1 << 50}}}}
	read := func(r *wire.Reader) CacheEdit { return ReadEdit(r, ReadCaches) }
	formattest.Codec(t, edit, CacheEdit.AppendBody, read, "\x02\x03\x02\x04\xf4\x03\x01\xc8\x80\x80\x80\x80\x80\x80\x80\x02\x00")
	formattest.Bytes(t, edit.Append(nil), "\x01\x1c\x02\x03\x02\x04\xf4\x03\x01\xc8\x80\x80\x80\x80\x80\x80\x80\x02\x00")
}
