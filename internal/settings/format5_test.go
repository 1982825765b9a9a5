package settings

import (
	"testing"

	"shardkv/internal/tooling/formattest"
)

func TestVersion5IsUnchanged(t *testing.T) {
	edit := UserEdit{ID: 7, Swaps: []Swap{{Key: "key", Old: "old", New: "new"}, {Key: "gone", Old: "last"}}}
	formattest.Bytes(t, edit.Append(nil), "\x01\x1a\a\x02\x03key\x03old\x03new\x04gone\x04last\x00")
	formattest.Codec(t, edit, UserEdit.AppendBody, ReadUserEdit, "\a\x02\x03key\x03old\x03new\x04gone\x04last\x00")

	users := Users{Num: 3, ID: 4, Records: map[string]string{"b": "second", "a": "first"}}
	formattest.Bytes(t, AdoptUsers{Users: users}.Append(nil), "\x01\x1b\x03\x04\x02\x01a\x05first\x01b\x06second")
	formattest.Codec(t, users, Users.Append, ReadUsers, "\x03\x04\x02\x01a\x05first\x01b\x06second")
}
