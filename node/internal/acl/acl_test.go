package acl

import (
	"bytes"
	"testing"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
)

func TestCheck(t *testing.T) {
	reader, writer := &User{Name: "r", Access: Read}, &User{Name: "w", Access: Write, Keys: []string{"a:*", "b?"}}
	for line, want := range map[string][2]bool{
		"GET a:1": {true, true}, "GET A:1": {true, false}, "GETEX b1": {true, true}, "GETEX b1 PERSIST": {false, true},
		"MGET a:1 b12": {true, false}, "MSET a:1 x b1 y": {false, true}, "MSET a:1 a:2 x a:3": {false, false},
		"RENAME a:1 x": {false, false}, "COPY x a:1": {false, false}, "SUNIONSTORE a:1 a:2 x": {false, false},
		"BLPOP a:1 b1 0": {false, true}, "LMPOP 2 a:1 b1 LEFT": {false, true}, "LMPOP 2 a:1 x LEFT": {false, false},
	} {
		cmd, err := kv.Parse(bytes.Fields([]byte(line)))
		if err != nil {
			t.Fatal(line, err)
		}
		if got := [2]bool{reader.Check(cmd) == nil, writer.Check(cmd) == nil}; got != want {
			t.Errorf("%s: allowed to reader and writer: %v, want %v", line, got, want)
		}
		if new(User).Check(cmd) == nil {
			t.Errorf("%s is allowed without access", line)
		}
	}
}

func TestCheckDoesNotAllocate(t *testing.T) {
	u := &User{Name: "w", Access: Write, Keys: []string{"a pattern that is longer than a small buffer:*", "k*"}}
	cmd := kv.Command{Op: kv.OpGet, Args: [][]byte{[]byte("key")}}
	if n := testing.AllocsPerRun(10, func() { _ = u.Check(cmd) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestRevokedLoginsStayRevoked(t *testing.T) {
	table := NewTable(nil)
	open := table.Authenticate(DefaultName, "anything")
	if open.User().Access != Admin || table.Authenticate("", "") != nil {
		t.Fatal("an open table must admit the default user and no other")
	}
	table.Replace(DefaultAccounts("secret"))
	if !open.Revoked() || !table.Protected() {
		t.Error("a client without a password outlived the first password")
	}
	login := table.Authenticate(DefaultName, "secret")
	table.Replace([]Account{{User: User{Name: "other"}}})
	table.Replace(DefaultAccounts("secret"))
	if !login.Revoked() {
		t.Error("a removed user's login came back with the name")
	}
}
