package node

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"

	"shardkv/node/config"
	"shardkv/node/internal/security"
)

// Reload says when and how a running node reads its configuration again. With
// the zero value it never does.
type Reload struct {
	Signal <-chan os.Signal
	Load   func() (config.Config, error)
	Level  *slog.LevelVar // the level of the node's logger; required with Signal
}

// reload applies a new configuration, or none of it, and logs which.
func (n *Node) reload(r Reload) {
	next, err := r.Load()
	if err == nil {
		err = n.apply(next)
	}
	if err != nil {
		n.log.Error("reload failed: the old settings are kept", "reason", err)
		return
	}
	r.Level.Set(min(r.Level.Level(), next.LogLevel)) // the outcome shows if either level allows it
	if keys := needRestart(n.cfg, next); len(keys) > 0 {
		n.log.Warn("some changes take effect only after a restart", "in", strings.Join(keys, ", "))
	}
	n.log.Info("configuration reloaded", "tls.peer", next.TLS.Peer, "users", len(next.Users), "log_level", next.LogLevel)
	r.Level.Set(next.LogLevel)
}

// apply takes over certificates, the peer mode, gossip keys and users.
func (n *Node) apply(next config.Config) error {
	files := next.TLS
	files.Client, files.HTTP = files.Client || n.cfg.TLS.Client, files.HTTP || n.cfg.TLS.HTTP
	if files.Enabled() && (files.Cert == "" || files.Key == "") {
		return errors.New("tls.cert and tls.key are needed until a restart turns TLS off on the client and HTTP ports")
	}
	creds, err := security.Load(n.cfg.Name, files)
	if err != nil {
		return err
	}
	// This is the first step that changes anything, and the last that can fail.
	if err := n.list.SetKeys([]byte(next.Gossip.Key), acceptKeys(next.Gossip)); err != nil {
		return fmt.Errorf("gossip.key: %w", err)
	}
	n.credentials.Store(creds)
	n.trans.SetTLS(creds.Peer)
	n.users.Replace(security.Accounts(next))
	n.redis.CloseRevoked()
	return nil
}

// needRestart names the keys and tables that differ in a way that a reload does not apply.
func needRestart(running, next config.Config) (keys []string) {
	next.Client.Password = running.Client.Password
	fixed := func(c config.Config) map[string]any {
		return map[string]any{
			"name": c.Name, "data_dir": c.DataDir, "gossip.join": c.Gossip.Join, "tls.client": c.TLS.Client, "tls.http": c.TLS.HTTP,
			"[cluster]": c.Cluster, "[roles]": c.Roles, "[listen]": c.Listen, "[advertise]": c.Advertise, "[groups]": c.Groups,
			"[client]": c.Client, "[http]": c.HTTP, "[storage]": c.Storage, "[migration]": c.Migration, "[memory]": c.Memory,
		}
	}
	before := fixed(running)
	for key, value := range fixed(next) {
		if !reflect.DeepEqual(value, before[key]) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
