package users

import (
	"crypto/sha256"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"shardkv/internal/settings"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/wire"
	"shardkv/node/access/acl"
)

func accountOfVersion5(t *testing.T) acl.Account {
	a, err := acl.ParseAccount("name", "on %R~r* %W~w* ~b* &news +@hash -hdel +config|get")
	if err != nil {
		t.Fatal(err)
	}
	a.Passwords = append(a.Passwords, sha256.Sum256([]byte("password")))
	a.Birth = 123456
	return a
}

func TestVersion5RecordsAreUnchanged(t *testing.T) {
	write := func(a acl.Account, b []byte) []byte { return append(b, encodeAccount(a)...) }
	read := func(r *wire.Reader) acl.Account {
		a, err := decodeAccount("name", string(r.Rest()))
		if err != nil {
			t.Error(err)
		}
		return a
	}
	formattest.Codec(t, accountOfVersion5(t), write, read,
		"2n9c on sanitize-payload #5e884898da28047151d0e56f8dc6292773603d0d6aabbdd62a11ef721d1542d8 %R~r* %W~w* ~b* "+
			"resetchannels &news -@all +@hash -hdel +config|get")

	inFile := accountOfVersion5(t)
	inFile.Stored = false
	s := &Service{config: Config{ID: "id", Table: acl.NewTable([]acl.Account{inFile})}}
	formattest.Bytes(t, []byte(s.ownFile()), "id 6c6806756e7d50f1 name")
}

func TestVersion5CopyIsUnchanged(t *testing.T) {
	s := &Service{config: Config{Path: filepath.Join(t.TempDir(), "users")}}
	users := settings.Users{Num: 3, ID: 4, Records: map[string]string{userPrefix + "name": "rules", filePrefix + "host": "names"}}
	s.save(users)
	data, err := os.ReadFile(s.config.Path)
	if err != nil {
		t.Fatal(err)
	}
	formattest.Bytes(t, data, "\x01\x03\x04\x02\x05fhost\x05names\x05uname\x05rules\x85?95")
	if got, err := readCopy(s.config.Path); err != nil || !reflect.DeepEqual(got, users) {
		t.Errorf("read %+v, %v", got, err)
	}
}
