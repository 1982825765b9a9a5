package node

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"strings"

	"shardkv/internal/base/wake"
	"shardkv/internal/diag"
	"shardkv/node/access/security"
	"shardkv/node/config"
)

// Reload says how a running node reads its configuration again: at each signal, and when a file
// with its passwords or gossip keys has changed. With the zero value it never does.
type Reload struct {
	Signal <-chan os.Signal
	Load   func() (config.Config, error)
	Level  *slog.LevelVar // the level of the node's logger; required with Load
}

// reloadState is what the reloads so far have come to. It is immutable.
type reloadState struct {
	applied config.Config // the newest configuration that was accepted
	restart []string      // its keys that wait for a restart
	failure error         // why the last reload was refused; nil if it was not
	retried bool          // the node tries that reload again by itself
}

// watchSecrets asks for a reload once the files of secrets have changed, and have then stayed the same
// for an interval: they are written one by one. Close does not wait for it, because a read can hang.
func (n *Node) watchSecrets(changed chan<- struct{}) {
	var last string
	for wake.Sleep(n.ctx, security.RenewalInterval) {
		state := n.reloaded.Load()
		changes := state.applied.SecretChanges()
		settled := changes == last
		last = changes
		if settled && (changes != "" || state.retried) {
			select {
			case changed <- struct{}{}:
			case <-n.ctx.Done():
			}
		}
	}
}

// reload applies a new configuration, or none of it, and logs which. An automatic one
// is repeated until it succeeds.
func (n *Node) reload(r Reload, automatic bool) {
	state := *n.reloaded.Load()
	var weakened []string
	next, err := r.Load()
	if err == nil {
		weakened, err = state.applied.CheckReload(next)
	}
	if err == nil {
		err = n.apply(next)
	}
	if err != nil {
		reported := automatic && state.failure != nil && state.failure.Error() == err.Error()
		state.failure = err
		state.retried = state.retried || automatic
		n.reloaded.Store(&state)
		if !reported {
			n.log.Error("reload failed: the old settings are kept", "reason", err)
		}
		return
	}
	state = reloadState{applied: next, restart: needRestart(n.cfg, next)}
	n.reloaded.Store(&state)
	r.Level.Set(min(r.Level.Level(), next.LogLevel)) // the outcome shows if either level allows it
	for _, w := range append(weakened, next.Warnings()...) {
		n.log.Warn(w)
	}
	if len(state.restart) > 0 {
		n.log.Warn("some changes take effect only after a restart", "in", strings.Join(state.restart, ", "))
	}
	n.log.Info("configuration reloaded", "tls.peer", next.TLS.Peer, "users", len(next.Users), "log_level", next.LogLevel, "gossip.join", next.Gossip.Join)
	diag.Record(n.log, diag.Admin, "%s has reloaded its configuration file", n.cfg.Name)
	r.Level.Set(next.LogLevel)
}

// problems reports a failed reload. It is more than a warning, because a restart would
// fail on that file or take it as it is.
func (s *reloadState) problems(node string) []string {
	if s.failure == nil {
		return nil
	}
	remedy := "correct the cause and send SIGHUP again"
	if s.retried {
		remedy = "correct the cause, and it reloads by itself"
	}
	return []string{fmt.Sprintf("the last reload of %s failed, so it keeps its old settings: %s (%v)", node, remedy, s.failure)}
}

// warnings returns what the node's configuration gives to status.
func (s *reloadState) warnings(node string) (lines []string) {
	if len(s.restart) > 0 {
		lines = append(lines, fmt.Sprintf("%s has changes that a reload does not apply: restart it for %s", node, strings.Join(s.restart, ", ")))
	}
	for _, w := range s.applied.Warnings() {
		lines = append(lines, fmt.Sprintf("the configuration of %s: %s", node, w))
	}
	return lines
}

// apply takes over certificates, the peer mode, gossip keys and seeds, users and the settings of connections.
func (n *Node) apply(next config.Config) error {
	if next.Client.Standalone && n.cfg.Client.Redirect {
		return errors.New("client.standalone needs client.redirect to be off, which takes a restart")
	}
	// The ports that are open now must be protected, and so must those that will be after a restart.
	secured := n.withOpenPorts(next)
	if err := cmp.Or(security.CheckPorts(secured), security.CheckPorts(next), next.CheckSlips()); err != nil {
		return err
	}
	// Likewise, the certificate must serve the ports that speak TLS now, and those that will.
	files := &secured.TLS
	files.Client = files.Client || next.TLS.Client
	files.HTTP = files.HTTP || next.TLS.HTTP
	if files.Enabled() && files.CAKey == "" && (files.Cert == "" || files.Key == "") {
		return errors.New("tls.cert and tls.key are needed until a restart turns TLS off on the client and HTTP ports, unless tls.ca_key is set")
	}
	creds, err := security.Load(secured)
	if err != nil {
		return err
	}
	// This is the first step that changes anything, and the last that can fail.
	if err := n.list.SetKeys([]byte(next.Gossip.Key), acceptKeys(next.Gossip)); err != nil {
		return fmt.Errorf("gossip.key: %w", err)
	}
	n.list.SetJoin(next.Gossip.Join)
	n.useCredentials(creds)
	n.users.Replace(security.Accounts(next))
	n.redis.CloseRevoked()
	_ = n.storedUsers.Refresh(n.ctx) // It records the file's users in the ctrler, and otherwise tries again by itself.
	n.redis.SetIdleTimeout(next.Client.IdleTimeout)
	n.redis.SetStandalone(next.Client.Standalone)
	n.redis.SetShardOrder(next.Client.PipelineOrder == config.OrderShard)
	if !n.cfg.Client.Redirect { // With redirects it decides which keys a walk covers, so it waits for a restart.
		n.redis.SetStrictCluster(next.StrictCluster(false))
	}
	n.admin.NoteFile(next)
	n.limiter.SetClients(n.memory.WithClients(next.Client.MaxClients).Clients)
	return nil
}

// needRestart names the keys and tables that differ in a way that a reload does not apply.
func needRestart(running, next config.Config) (keys []string) {
	next.Client.Password, next.Migration.PullRate = running.Client.Password, running.Migration.PullRate
	next.Client.MaxClients = running.Client.MaxClients
	next.Client.IdleTimeout = running.Client.IdleTimeout
	next.Client.Standalone = running.Client.Standalone
	if !running.Client.Redirect {
		next.Client.StrictCluster = running.Client.StrictCluster
	}
	next.Client.PipelineOrder = running.Client.PipelineOrder
	next.Client.SentinelSpread = running.Client.SentinelSpread
	next.Cluster.MaxGroups = running.Cluster.MaxGroups
	next.Cluster.Colocate = running.Cluster.Colocate
	fixed := func(c config.Config) map[string]any {
		return map[string]any{
			"name": c.Name, "zone": c.Zone, "machine": c.Machine, "weight": c.Weight, "data_dir": c.DataDir, "tls.client": c.TLS.Client, "tls.http": c.TLS.HTTP,
			"client.sentinel_names": c.SentinelNames, "cluster.key_families": c.KeyFamilies,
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
