package node

import (
	"log/slog"
	"slices"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
	"shardkv/node/config"
)

func TestReloadAppliesTheSettingsOfConnections(t *testing.T) {
	t.Parallel()
	n := loneNode(t)
	client := goredis.NewClient(&goredis.Options{Addr: n.redis.Addr().String(), ReadTimeout: time.Minute})
	defer client.Close()
	if err := client.ClusterNodes(t.Context()).Err(); err != nil {
		t.Fatal(err)
	}
	next := n.cfg
	next.Client.MaxClients = 7
	next.Client.IdleTimeout = time.Hour
	next.Client.Standalone = true
	n.reload(Reload{Level: new(slog.LevelVar), Load: func() (config.Config, error) { return next, nil }})
	if state := n.reloaded.Load(); state.failure != nil || len(state.restart) > 0 {
		t.Errorf("failure %v, a restart for %v", state.failure, state.restart)
	}
	if got := client.ConfigGet(t.Context(), "*").Val(); got["maxclients"] != "7" || got["timeout"] != "3600" {
		t.Errorf("CONFIG GET: %v", got)
	}
	if err := client.ClusterNodes(t.Context()).Err(); !goredis.HasErrorPrefix(err, "This instance has cluster support disabled") {
		t.Errorf("CLUSTER NODES: %v", err)
	}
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
	n.reload(Reload{Level: new(slog.LevelVar), Load: func() (config.Config, error) { return next, nil }})
	if restart := n.reloaded.Load().restart; len(restart) > 0 || !slices.Equal(n.list.Unheard(), silent) {
		t.Errorf("a restart for %v; it looks for %v, want %v", restart, n.list.Unheard(), silent)
	}
}
