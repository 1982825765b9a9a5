package redis

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"shardkv/node/redis/command"
	"shardkv/node/redis/introspect"
)

// Scenarios of what a node answers by itself. Directives: connect [password]
// [redirect] starts a server and a connection; every line of "do" is a command
// in inline form, its reply follows.
func TestLocalCommands(t *testing.T) {
	datadriven.Walk(t, "testdata/local", func(t *testing.T, path string) {
		var k *client
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "connect":
				f := newFake()
				f.topology = threeNodes()
				s := serve(t, f, func(c *Config) {
					c.Redirect = d.HasArg("redirect")
					if d.HasArg("password") {
						c.Users = withPassword("secret")
					}
					c.Keyspace = func() ([]introspect.DBStats, error) {
						return []introspect.DBStats{{Keys: 7, Expiring: 2, MeanTTL: 900}}, nil
					}
					c.Info = func() introspect.Info {
						return introspect.Info{Version: "1.0", Node: "host-a", Cluster: "prod", Keys: 7, Sections: []introspect.Section{{Name: "Shards", Fields: []introspect.Field{{Name: "serving", Value: "3"}}}}}
					}
				})
				k = dial(t, s)
				return ""
			case "do":
				return do(t, k, d.Input)
			}
			return "unknown directive"
		})
	})
}

func do(t *testing.T, k *client, lines string) string {
	var b strings.Builder
	for _, line := range strings.Split(lines, "\n") {
		k.send(line + "\r\n")
		got, err := readReply(k.r)
		if err != nil {
			fmt.Fprintf(&b, "%s\n", err)
			break
		}
		got = strings.ReplaceAll(got, "\r\n", "\n")
		fmt.Fprintf(&b, "%s\n", strings.TrimRight(got, "\n"))
	}
	return b.String()
}

func threeNodes() introspect.Topology {
	a, b, c, d := nodeID(0xaa), nodeID(0xbb), nodeID(0xcc), nodeID(0xdd)
	return introspect.Topology{
		Self: a, Epoch: 4,
		Nodes: []introspect.Peer{{ID: a, Name: "host-a", Host: "10.0.0.1", Port: 7379, Alive: true}, {ID: b, Name: "host-b", Host: "10.0.0.2", Port: 7379, Alive: true}, {ID: c, Name: "host-c", Host: "10.0.0.3", Port: 7379, Alive: false}, {ID: d, Name: "host-d", Host: "fd00::1", Port: 7379, Alive: true}},
		Ranges: []introspect.SlotRange{
			{First: 0, Last: 63, GID: 1, Leader: a, Replicas: []string{b, c}}, {First: 64, Last: 127, GID: 1, Leader: a, Replicas: []string{b, c}}, {First: 128, Last: 191, GID: 2, Leader: b, Replicas: []string{a}},
			{First: 192, Last: 255, GID: 1, Leader: a, Replicas: []string{b, c}}, {First: 300, Last: 300, GID: 3, Leader: "", Replicas: []string{c}},
		},
	}
}

// The table of scenarios names every command, so that none goes unseen.
func TestScenariosNameEveryCommand(t *testing.T) {
	var all []byte
	for _, name := range []string{"connection", "describe", "client", "cluster", "server", "scan"} {
		b, err := os.ReadFile("testdata/local/" + name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, bytes.ToUpper(b)...)
	}
	for _, cmd := range command.Table {
		if cmd.OnData || cmd.Doc.Group == "scripting" || cmd.Doc.Group == "pubsub" || cmd.Doc.Group == "sentinel" { // these have tests of their own
			continue
		}
		if !bytes.Contains(all, []byte("\n"+strings.ToUpper(cmd.Name))) {
			t.Errorf("no scenario sends %s", cmd.Name)
		}
		for _, s := range cmd.Subs {
			if !bytes.Contains(all, []byte("\n"+strings.ToUpper(cmd.Name+" "+s.Name))) {
				t.Errorf("no scenario sends %s %s", cmd.Name, s.Name)
			}
		}
	}
}

func TestInfoLeavesOutAnUnknownKeyCount(t *testing.T) {
	for keys, err := range map[int64]error{-1: nil, 7: ErrClosed} {
		s := serve(t, newFake(), func(c *Config) {
			c.Info = func() introspect.Info { return introspect.Info{Keys: keys} }
			c.Keyspace = func() ([]introspect.DBStats, error) { return []introspect.DBStats{{Keys: 3}}, err }
		})
		if got := dial(t, s).ask("INFO", "keyspace"); got != "# Keyspace\r\n" {
			t.Error(got)
		}
	}
}
