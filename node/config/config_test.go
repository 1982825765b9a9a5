package config

import (
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"shardkv/internal/shard"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the expected lines in testdata")

const samples = "../../testdata/config"

// testHost has two private addresses: a wildcard needs an advertise address.
var testHost = Host{Name: "host-a", Private: []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("192.168.0.1")}}

// TestBad: each file says on its first line what is wrong with it. If this
// fails, a user with a broken file reads something useless, or is not stopped.
func TestBad(t *testing.T) {
	files, err := filepath.Glob(samples + "/bad/*.toml")
	if err != nil || len(files) < 30 {
		t.Fatalf("%d samples, %v", len(files), err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".toml"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			first, rest, _ := strings.Cut(string(text), "\n")
			_, err = Parse(filepath.Base(file), text, testHost)
			if err == nil {
				t.Fatal("accepted")
			}
			if *rewrite {
				if err := os.WriteFile(file, []byte("# want: "+err.Error()+"\n"+rest), 0o644); err != nil {
					t.Fatal(err)
				}
				return
			}
			if want := strings.TrimPrefix(first, "# want: "); err.Error() != want {
				t.Errorf("got  %s\nwant %s", err, want)
			}
			checkLine(t, err)
		})
	}
}

func checkLine(t *testing.T, err error) {
	t.Helper()
	switch s := err.Error(); {
	case strings.ContainsAny(s, "\n\r\x00"):
		t.Errorf("more than one line: %q", s)
	case len(s) > 400:
		t.Errorf("%d bytes: %s", len(s), s)
	case strings.Contains(s, "secret"):
		t.Errorf("shows the password: %s", s)
	}
}

func TestGood(t *testing.T) {
	c, err := parseFile("host-a.toml", testHost)
	if err != nil {
		t.Fatal(err)
	}
	want := Config{
		Name: "host-a", DataDir: "/srv/shardkv", Weight: 1,
		Cluster: Cluster{"shop", 64, Balanced, 3, 3, 1, 0, true, 5 * time.Minute, time.Minute, true, true, false, false},
		Roles:   Roles{true, []shard.GID{1, 2, 3}, false, 8},
		Listen:  Addresses{"0.0.0.0:7379", "10.0.0.1:7380", "10.0.0.1:7381", "127.0.0.1:7382", ""},
		Advertise: Addresses{
			"host-a.example.com:7379", "10.0.0.1:7380", "10.0.0.1:7381", "127.0.0.1:7382", "",
		},
		TLS: TLS{Peer: PeerOff}, peerOmitted: true, StandaloneOmitted: true, StrictClusterOmitted: true, SentinelNames: []string{"mymaster"}, clearPaths: []string{"host-a.toml"},
		Gossip: Gossip{
			[]string{"10.0.0.1:7381", "10.0.0.2:7381", "ctrlers.example.com:7381", "[fd00::3]:7381"},
			"\x00\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f",
			nil,
			false,
		},
		Groups:    Groups{false, 10 * time.Minute},
		Client:    Client{750 * time.Millisecond, true, "open sesame", 250 * time.Millisecond, true, true, BalanceRoundRobin, 0, 0, false, false, true, 10 * time.Minute, OrderStrict},
		Storage:   Storage{Space{Bytes: 20 << 30}, true},
		Migration: Migration{12 << 20, 4},
		Memory:    Memory{64 << 20, 8 << 20, 1 << 30, 128 << 20, 8 << 20, 512 << 20, 0, false, [...]bool{true, true, true, true, true, true}},
	}
	if !reflect.DeepEqual(c, want) {
		t.Errorf("got  %+v\nwant %+v", c, want)
	}
	one := Host{Name: "gate", Private: []netip.Addr{netip.MustParseAddr("fd00::9")}}
	if _, err := parseFile("gateway.toml", one); err == nil || err.Error() !=
		`gateway.toml:4: advertise.peer: needed, since listen.peer is "0.0.0.0:7380" and this host has no private address to take instead` {
		t.Errorf("an IPv4 listener on an IPv6 host: %v", err)
	}
	one.Private[0] = netip.MustParseAddr("10.0.0.9")
	c, err = parseFile("gateway.toml", one)
	if err != nil {
		t.Fatal(err)
	}
	if c.Name != "gate" || c.Roles.Ctrler || len(c.Roles.Groups) != 0 ||
		c.Advertise != (Addresses{"10.0.0.9:7379", "10.0.0.9:7380", "10.0.0.9:7381", "127.0.0.1:7382", ""}) {
		t.Errorf("got %+v", c)
	}
}

func parseFile(name string, h Host) (Config, error) {
	text, err := os.ReadFile(filepath.Join(samples, "good", name))
	if err != nil {
		return Config{}, err
	}
	return Parse(name, text, h)
}

func TestLoad(t *testing.T) {
	if _, err := Load(filepath.Join(t.TempDir(), "none.toml"), testHost); err == nil || !strings.Contains(err.Error(), "none.toml: the configuration file cannot be read: no such file") {
		t.Errorf("missing file: %v", err)
	}
	if _, err := Load(t.TempDir(), testHost); err == nil || !strings.Contains(err.Error(), "is a directory") {
		t.Errorf("directory: %v", err)
	}
	large := filepath.Join(t.TempDir(), "large.toml")
	if err := os.WriteFile(large, make([]byte, 1<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(large, testHost); err == nil || !strings.Contains(err.Error(), "larger than 64 KiB") {
		t.Errorf("large file: %v", err)
	}
	if c, err := Load(exampleFile, ThisHost()); err != nil || c.Cluster.Shards != 256 {
		t.Errorf("example on this host: %+v, %v", c, err)
	}
}

// TestComplete: configurations built by the program are judged alike, and all
// faults are reported at once.
func TestComplete(t *testing.T) {
	c := Default()
	c.Cluster.Shards, c.Cluster.Placement, c.Listen.HTTP = 0, "", ""
	_, err := c.Complete(testHost)
	e, ok := err.(*Error)
	if !ok || len(e.Faults) != 3 || !strings.HasSuffix(e.Error(), "(and 2 more faults)") {
		t.Fatalf("got %v", err)
	}
	if _, err := Default().Complete(Host{}); err == nil || err.Error() != "name: this host has no name: set one" {
		t.Errorf("host without a name: %v", err)
	}
}

// TestWarning: if this fails, a node waits for others for ever and nobody knows, or
// people are warned of files that are right.
func TestWarning(t *testing.T) {
	const (
		three = "gossip.join names this node alone: no cluster forms until ctrler nodes join by that address, 3 in all;"
		join  = "[gossip]\njoin = ['127.0.0.1:7381', '10.0.0.2:7381']\n"
	)
	for text, want := range map[string]string{
		"":                                 "no key is set, so each has its default, and " + three,
		"# nothing\n":                      "no key is set, so each has its default, and " + three,
		"name = 'a'":                       three,
		join:                               "",
		"cluster.ctrler_replicas = 1":      "",
		"[roles]\nctrler = false":          "gossip.join names this node alone, which is no ctrler: it is of no cluster until",
		"[roles]\nctrler = false\n" + join: "",
		"[advertise]\ngossip = 'a:7381'\n[gossip]\njoin = ['a:7381']": three,
	} {
		c, err := Parse("f.toml", []byte(text), testHost)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Warning(); !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestSecret(t *testing.T) {
	c := Default()
	c.Client.Password, c.Gossip.Key = "hunter2", "0123456789abcdef"
	for _, format := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x"} {
		s := fmt.Sprintf(format, c)
		if strings.Contains(s, "hunter2") || strings.Contains(s, "68756e74657232") || strings.Contains(s, "0123456789abcdef") {
			t.Errorf("%s shows a secret: %s", format, s)
		}
	}
}

func TestHint(t *testing.T) {
	for key, want := range map[string]string{
		"shrads": "cluster.shards", "cluster.shrads": "cluster.shards", "shards": "cluster.shards", "cluster.timeout": "client.timeout",
		"dataDir": "data_dir", "datadir": "data_dir", "listen.clent": "listen.client", "advertize": "[advertise]",
		"group": "[groups]", "oauth": "", "gossip.keys": "gossip.key", "roles.group": "roles.groups", "join": "gossip.join",
		"client.pasword": "client.password", "x": "", strings.Repeat("n", 100): "",
	} {
		if got := nearest(key); got != want {
			t.Errorf("nearest(%q) = %q, want %q", key, got, want)
		}
	}
}

// FuzzParse: whatever the file, the answer is a whole Config or one line.
func FuzzParse(f *testing.F) {
	files, err := filepath.Glob(samples + "/*/*.toml")
	if err != nil {
		f.Fatal(err)
	}
	for _, file := range append(files, exampleFile) {
		text, err := os.ReadFile(file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		c, err := Parse("f.toml", text, testHost)
		if err != nil {
			if s := err.Error(); strings.ContainsAny(s, "\n\r") || !strings.HasPrefix(s, "f.toml:") {
				t.Errorf("not one line naming the file: %q", s)
			}
			return
		}
		again, err := c.Complete(testHost)
		if err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("not whole: %v\n%+v\n%+v", err, c, again)
		}
	})
}

// TestSpellings checks that each spelling gives the same Config as the normal one.
func TestSpellings(t *testing.T) {
	for _, c := range []struct{ key, typed, normal string }{
		{"log_level", `"WARN"`, `"warn"`},
		{"cluster.placement", `"Ring"`, `"ring"`},
		{"client.balance", `"Round-Robin"`, `"round-robin"`},
		{"client.pipeline_order", `"Shard"`, `"shard"`},
		{"client.max_staleness", `"0"`, `"0s"`},
		{"migration.pull_rate", `"Unlimited"`, `"unlimited"`},
		{"migration.pull_rate", `"AUTO"`, `"auto"`},
		{"migration.pull_rate", `"12mib/s"`, `"12MiB/s"`},
		{"memory.memtable", `"32mb"`, `"32MiB"`},
		{"gossip.join", `["b", "10.0.0.2", "c:1"]`, `["b:7381", "10.0.0.2:7381", "c:1"]`},
		{"gossip.join", `["fd00::3", "[::1]", "fe80::1%eth0"]`, `["[fd00::3]:7381", "[::1]:7381", "[fe80::1%eth0]:7381"]`},
		{"http.allowed_hosts", `["KV.example.com.", "b:8080"]`, `["kv.example.com", "b"]`},
	} {
		got, err := Parse("f.toml", []byte(c.key+"="+c.typed), testHost)
		want, wantErr := Parse("f.toml", []byte(c.key+"="+c.normal), testHost)
		if err != nil || wantErr != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s = %s:\ngot  %+v, %v\nwant %+v, %v", c.key, c.typed, got, err, want, wantErr)
		}
	}
}

func TestStrictClusterFollowsTheMode(t *testing.T) {
	for text, want := range map[string]bool{
		"":                                       true,
		"standalone = false":                     true,
		"standalone = true":                      false,
		"redirect = true":                        false,
		"strict_cluster = false":                 false,
		"redirect = true\nstrict_cluster = true": true,
	} {
		c, err := Parse("f.toml", []byte("[client]\n"+text), testHost)
		if err != nil || c.Client.StrictCluster != want {
			t.Errorf("%q: strict_cluster is %v, %v", text, c.Client.StrictCluster, err)
		}
	}
}
