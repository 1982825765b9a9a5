package acl

import (
	"bytes"
	"strings"
	"testing"

	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
	"shardkv/internal/wire"
)

func TestCheck(t *testing.T) {
	reader, writer := &User{Name: "r", Access: Read}, &User{Name: "w", Access: Write, Keys: KeysMatching("a:*", "b?")}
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
	u := &User{Name: "w", Access: Write, Keys: KeysMatching("a pattern that is longer than a small buffer:*", "k*")}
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

func TestStoredLogins(t *testing.T) {
	table := NewTable(nil)
	store := func(birth uint64, rules string) {
		a, err := ParseAccount("app", rules)
		if err != nil {
			t.Fatal(err)
		}
		a.Birth = birth
		table.ReplaceStored([]Account{a})
	}
	logIn := func() *Login {
		store(1, "on >p ~a")
		login := table.Authenticate("app", "p")
		if login == nil || table.Authenticate("app", "q") != nil || table.Protected() {
			t.Fatal("a stored user needs its password, and leaves the table open")
		}
		return login
	}
	login := logIn()
	if store(1, "on >q ~b"); login.Revoked() || !login.User().CanRead([]byte("b")) {
		t.Error("a login does not follow its user's rules")
	}
	for why, change := range map[string]func(){
		"disabled":            func() { store(1, "off >p") },
		"removed":             func() { table.ReplaceStored(nil) },
		"removed and created": func() { store(2, "on >q") },
		"hidden by the file":  func() { table.Replace([]Account{{User: User{Name: "app", Access: Read}}}) },
	} {
		login := logIn()
		if change(); !login.Revoked() || table.Authenticate("app", "p") != nil {
			t.Errorf("a user that is %s keeps its login", why)
		}
		table.Replace(nil)
	}
}

// The ctrler stores a user as its rules, and a leader gets it with each forwarded script.
func FuzzRulesRoundTrip(f *testing.F) {
	f.Add("on >p nopass >q ~a* %R~b %w~b %R~* &c +@read -get +config|get +select|1 skip-sanitize-payload")
	f.Add("%R~* %W~* &a &* +@all -@dangerous ~ %RW reset ~x allkeys")
	f.Fuzz(func(t *testing.T, rules string) {
		a := NewAccount("u")
		for rule := range strings.SplitSeq(rules, " ") {
			_ = a.Apply(rule, func(CommandRule) bool { return true })
		}
		back, err := ParseAccount("u", a.Rules())
		if err != nil || back.Rules() != a.Rules() {
			t.Fatalf("%q became %q: %v", a.Rules(), back.Rules(), err)
		}
		back.User = *ReadUser(wire.NewReader(a.User.Append(nil)))
		if back.Rules() != a.Rules() {
			t.Fatalf("%q arrived as %q", a.Rules(), back.Rules())
		}
	})
}
