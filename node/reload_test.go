package node

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
	"shardkv/node/access/security"
	"shardkv/node/config"
)

func TestReloadAppliesTheSettingsOfConnections(t *testing.T) {
	t.Parallel()
	n := loneNode(t)
	client := goredis.NewClient(&goredis.Options{Addr: n.redis.Addr().String(), ReadTimeout: time.Minute})
	defer client.Close()
	wantOneMaster := func() {
		t.Helper()
		// A lone node knows no master. Without client.strict_cluster it would list itself.
		if nodes, err := client.ClusterNodes(t.Context()).Result(); !goredis.HasErrorPrefix(err, "CLUSTERDOWN") {
			t.Errorf("CLUSTER NODES: %q, %v", nodes, err)
		}
	}
	wantOneMaster()
	next := n.cfg
	next.Client.MaxClients = 7
	next.Client.IdleTimeout = time.Hour
	next.Client.Standalone = true
	next.Client.StrictCluster = false
	next.Client.PipelineOrder = config.OrderShard
	n.reload(Reload{Level: new(slog.LevelVar), Load: func() (config.Config, error) { return next, nil }}, false)
	if state := n.reloaded.Load(); state.failure != nil || len(state.restart) > 0 {
		t.Errorf("failure %v, a restart for %v", state.failure, state.restart)
	}
	if got := client.ConfigGet(t.Context(), "*").Val(); got["maxclients"] != "7" || got["timeout"] != "3600" {
		t.Errorf("CONFIG GET: %v", got)
	}
	if err := client.ClusterNodes(t.Context()).Err(); !goredis.HasErrorPrefix(err, "This instance has cluster support disabled") {
		t.Errorf("CLUSTER NODES: %v", err)
	}

	// Redirects wait for a restart, and until then a cluster client must get each key once.
	next.Client.Standalone = false
	next.Client.Redirect = true
	n.reload(Reload{Level: new(slog.LevelVar), Load: func() (config.Config, error) { return next, nil }}, false)
	wantOneMaster()
}

func TestReloadAppliesTheSeeds(t *testing.T) {
	t.Parallel()
	n := loneNode(t)
	silent, err := harness.FreeAddrs("127.0.0.1", 1)
	if err != nil {
		t.Fatal(err)
	}
	next := n.cfg
	next.Gossip.Join = silent
	n.reload(Reload{Level: new(slog.LevelVar), Load: func() (config.Config, error) { return next, nil }}, false)
	if restart := n.reloaded.Load().restart; len(restart) > 0 || !slices.Equal(n.list.Unheard(), silent) {
		t.Errorf("a restart for %v; it looks for %v, want %v", restart, n.list.Unheard(), silent)
	}
}

// If this fails, a password that Kubernetes has changed in a mounted file needs a signal, which nobody can send.
func TestChangedPasswordFilesAreReloaded(t *testing.T) {
	dir := t.TempDir()
	write := func(passwords string) {
		if err := os.WriteFile(filepath.Join(dir, "passwords"), []byte(passwords), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	r := Reload{Level: new(slog.LevelVar), Load: func() (config.Config, error) {
		const text = "users = [{name = 'app', passwords_file = 'passwords', access = 'write'}]"
		return config.Parse(filepath.Join(dir, "node.toml"), []byte(text), config.Host{Name: "a"})
	}}
	inVirtualTime(t, func(t *testing.T) {
		n := newVirtualCluster(t, 1, 1, 1).nodes[0]
		write("old")
		n.reload(r, false)
		changed := make(chan struct{})
		go n.watchSecrets(changed)
		expect := func(step, valid, problem string) {
			t.Helper()
			for end := time.After(30 * time.Second); end != nil; {
				select {
				case <-changed:
					n.reload(r, true)
				case <-end:
					end = nil
				}
			}
			accepted := slices.DeleteFunc([]string{"old", "new"}, func(password string) bool { return n.users.Authenticate("app", password) == nil })
			problems := strings.Join(n.reloaded.Load().problems("a"), "")
			if strings.Join(accepted, " ") != valid || !strings.Contains(problems, problem) || (problems == "") != (problem == "") {
				t.Errorf("%s: it accepts %q, and reports %q", step, accepted, problems)
			}
		}
		expect("unchanged", "old", "")
		write("old\nnew\n")
		expect("both", "old new", "")
		write("")
		expect("emptied", "old new", "it reloads by itself")
		write("old\nnew\n")
		expect("put back", "old new", "")
		write("new\n")
		expect("the last step", "new", "")
		os.Remove(filepath.Join(dir, "passwords"))
		expect("deleted", "new", "")

		if advice := security.HowUsersChange(n.reloaded.Load().applied); !strings.HasPrefix(advice, "wait") {
			t.Errorf("with a file of passwords: %s", advice)
		}
	})
	t.Setenv("SHARDKV_CLIENT_PASSWORD", "old")
	if advice := security.HowUsersChange(config.Config{}); !strings.HasPrefix(advice, "restart") {
		t.Errorf("with a variable: %s", advice)
	}
}

func TestReloadOpensNoPort(t *testing.T) {
	t.Parallel()
	n := loneNode(t)
	reload := func(next config.Config) string {
		n.reload(Reload{Level: new(slog.LevelVar), Load: func() (config.Config, error) { return next, nil }}, false)
		return fmt.Sprint(n.reloaded.Load().failure)
	}
	next := n.cfg
	next.Listen.Peer = "0.0.0.0:7380" // only after a restart
	if failure := reload(next); !strings.Contains(failure, "SHARDKV_LISTEN_UNPROTECTED=peer") {
		t.Errorf("without listen.unprotected: %s", failure)
	}
	next.Unprotected = []string{"peer"}
	if failure := reload(next); failure != "<nil>" {
		t.Errorf("with listen.unprotected: %s", failure)
	}
}
