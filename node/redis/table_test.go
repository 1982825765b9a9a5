package redis

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
)

// Version 3 stands for the one before the next new command or option.
func TestNewCommandsAndOptionsWaitForTheirVersion(t *testing.T) {
	k := dialDirect(t, func(c *Config) { c.ClusterVersion = func() version.Cluster { return version.V3 } })
	for line, what := range map[string]string{
		"SET k v IFEQ a": "SET with IFEQ", "SET k v GET ifne a": "SET with IFNE", "XREAD STREAMS s +": `XREAD with the ID \+`,
		"DELEX k": "DELEX", "DELIFEQ k v": "DELIFEQ", "MSETEX 1 k v": "MSETEX",
		"HEXPIRE k 1 FIELDS 1 f": "HEXPIRE",
	} {
		k.matches(line, "-ERR "+what+" needs cluster version 4")
		k.matches("EVAL redis.call(unpack(ARGV)) 0 "+line, "-ERR "+what+" needs cluster version 4")
	}
	k.matches("XREAD STREAMS + 0", "[^-]")

	k.matches("MULTI", "OK")
	k.matches("SET k v IFEQ a", "QUEUED")
	k.matches("EXEC", `\[.*IFEQ needs cluster version 4`)
}

func TestTableIsComplete(t *testing.T) {
	keyed := []string{"once", "watch", "spublish", "ssubscribe", "sunsubscribe"}
	for i, cmd := range command.Table {
		if i > 0 && command.Table[i-1].Name >= cmd.Name {
			t.Errorf("%s is out of order", cmd.Name)
		}
		if cmd.Name != strings.ToLower(cmd.Name) || cmd.Doc.Summary == "" || cmd.Doc.Since == "" || cmd.Doc.Group == "" {
			t.Errorf("%+v", cmd)
		}
		if command.Lookup([]byte(strings.ToUpper(cmd.Name))) != cmd {
			t.Errorf("%s is not found in capitals", cmd.Name)
		}
		if hasKeys := cmd.Keys.First > 0 || cmd.Flags.Has(kv.FlagMovableKeys); hasKeys != (cmd.OnData || cmd.IsEval() || slices.Contains(keyed, cmd.Name)) {
			t.Errorf("%s: first key %d", cmd.Name, cmd.Keys.First)
		}
	}
}

func TestMatch(t *testing.T) {
	for _, c := range []struct {
		pattern, s string
		want       bool
	}{
		{"", "", true}, {"", "a", false}, {"*", "", true}, {"*", "abc", true}, {"**", "a", true},
		{"a*", "abc", true}, {"*c", "abc", true}, {"*b*", "abc", true}, {"a*d", "abc", false}, {"a*c*e", "abcde", true},
		{"?", "", false}, {"?", "a", true}, {"??", "a", false}, {"h?llo", "hello", true}, {"*?", "a", true}, {"*?", "", false},
		{"h[ae]llo", "hallo", true}, {"h[ae]llo", "hillo", false}, {"h[^e]llo", "hallo", true}, {"h[^e]llo", "hello", false},
		{"h[a-c]llo", "hbllo", true}, {"h[c-a]llo", "hbllo", true}, {"h[a-c]llo", "hdllo", false}, {"[a-]", "-", false}, {"[a-]", "^", true}, {"[]", "a", false}, {"[^]", "a", true},
		{"[a", "a", true}, {"[a", "b", false}, {"[", "a", false}, {`[\]]`, "]", true}, {`[\a-c]`, "b", false}, {"[a-c]x", "bx", true},
		{`\*`, "*", true}, {`\*`, "a", false}, {`a\`, `a\`, true}, {`\\`, `\`, true}, {`\a`, "a", true}, {`a\?c`, "abc", false},
		{"user:*:[0-9]", "user:x:y:7", true}, {"*a*a*b", "aaaaaaab", true}, {"\x00*", "\x00\xff", true}, {"A", "a", false},
	} {
		if got := glob.Match([]byte(c.pattern), []byte(c.s), false); got != c.want {
			t.Errorf("%q on %q: %v", c.pattern, c.s, got)
		}
	}
	if !glob.Match([]byte("MAX[A-Z]*"), []byte("maxmemory"), true) {
		t.Error("case is not folded")
	}
	// 40 stars over 20,000 bytes end at once only if time is not exponential.
	if glob.Match([]byte(strings.Repeat("*a", 40)+"b"), []byte(strings.Repeat("a", 20_000)), false) {
		t.Error("matches what it should not")
	}
}

func TestErrorText(t *testing.T) {
	for in, want := range map[string]string{
		"TRYAGAIN shard 3 is moving": "TRYAGAIN shard 3 is moving",
		"shard 3 is moving":          "ERR shard 3 is moving",
		"Shard":                      "ERR Shard",
		"CLUSTERDOWN":                "CLUSTERDOWN",
	} {
		if got := string(reply.Error(errors.New(in)).Data); got != want {
			t.Errorf("%q becomes %q", in, got)
		}
	}
}

func TestScanErrorIsAReply(t *testing.T) {
	f := newFake()
	f.fail = errors.New("TRYAGAIN group 2 has no leader")
	k := dial(t, serve(t, f, nil))
	for _, args := range [][]string{{"SCAN", "0"}, {"DBSIZE"}} {
		if got := k.ask(args...); got != "-TRYAGAIN group 2 has no leader" {
			t.Errorf("%v: %q", args, got)
		}
	}
}
