//go:build redis

package redis

import (
	"bufio"
	"cmp"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"shardkv/internal/kv"
)

// startRedis starts the server that an environment variable names.
func startRedis(t *testing.T, variable string) *client {
	program := cmp.Or(os.Getenv(variable), "redis-server")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	cmd := exec.CommandContext(t.Context(), program, "--bind", "127.0.0.1", "--port", itoa(l.Addr().(*net.TCPAddr).Port), "--save", "", "--dir", t.TempDir())
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v; set %s as docs/testing.md says", err, variable)
	}
	t.Cleanup(func() { cmd.Wait() })
	var conn net.Conn
	eventually(t, "redis-server listens", func() bool {
		conn, err = net.Dial("tcp", l.Addr().String())
		return err == nil
	})
	t.Cleanup(func() { conn.Close() })
	return &client{conn, t, bufio.NewReader(conn)}
}

// firstRow returns a command's arity, flags and keys at the first server that has it.
func firstRow(servers []*client, name string) string {
	for _, server := range servers {
		row, _, known := strings.Cut(server.ask("COMMAND", "INFO", name), "[@")
		if known {
			return row
		}
	}
	return "nothing"
}

// The rows of the table, and the replies to random commands on bits and ranges, are Redis's.
func TestAgainstRedis(t *testing.T) {
	theirs := startRedis(t, "SHARDKV_REDIS_SERVER")
	controls := []*client{theirs, startRedis(t, "SHARDKV_REDIS8_SERVER"), startRedis(t, "SHARDKV_VALKEY_SERVER")}
	ours := dial(t, serve(t, newFake(), nil))
	for s := range kv.Specs() {
		got, _, _ := strings.Cut(ours.ask("COMMAND", "INFO", s.Name), "[@")
		want := firstRow(controls, s.Name)
		// Redis gives the flags and keys of these with their subcommands.
		if sub := map[string]string{"memory": "usage", "object": "encoding", "xgroup": "setid", "xinfo": "stream"}[s.Name]; sub != "" {
			ofSub, _, _ := strings.Cut(theirs.ask("COMMAND", "INFO", s.Name+"|"+sub), "[@")
			want = want[:strings.Index(want, " [")] + ofSub[strings.Index(ofSub, " ["):]
		}
		if got != want {
			t.Errorf("%s, Redis says %s", got, want)
		}
	}
	words := map[string][]string{
		"key":   {"a", "b", "c"},
		"value": {"", "\x00", "\xff", "\xff\xff\xff", "\x00\x00\x10", "\xff\xf0\x00", "more than eight bytes"},
		"bit":   strings.Fields("0 1 0 1 0 1 0 1 2 -1 x 01"),
		"n":     strings.Fields("0 0 1 2 3 5 7 8 9 15 16 23 24 100 -1 -1 -2 -3 -7 -8 -9 -24 -25 -999 x #1 4294967296 9223372036854775807 -9223372036854775808"),
		"unit":  strings.Fields("BIT bit BYTE byte word"),
	}
	forms := []string{
		"SET key value", "DEL key", "GET key", "TOUCH key key", "SUBSTR key n n", "GETRANGE key n n", "GETBIT key n", "SETBIT key n bit", "SETBIT key n",
		"BITCOUNT key", "BITCOUNT key n", "BITCOUNT key n n", "BITCOUNT key n n unit", "BITCOUNT key n n unit n",
		"BITPOS key bit", "BITPOS key bit n", "BITPOS key bit n n", "BITPOS key bit n n unit", "BITPOS key bit n n unit n",
	}
	theirs = controls[1] // Redis 7.2 does not check the range of a missing key.
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		var commands [100][]string
		var pipeline strings.Builder
		for i := range commands {
			commands[i] = strings.Fields(forms[random.IntN(len(forms))])
			for j, kind := range commands[i][1:] {
				commands[i][1+j] = words[kind][random.IntN(len(words[kind]))]
			}
			pipeline.WriteString(frame(commands[i]...))
		}
		ours.send(pipeline.String())
		theirs.send(pipeline.String())
		for _, args := range commands {
			if got, want := ours.next(), theirs.next(); got != want {
				t.Fatalf("%q: %q, Redis says %q", args, got, want)
			}
		}
	}
}
