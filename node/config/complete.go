package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"shardkv/internal/shard"
	"shardkv/migrate/driver"
)

// Complete fills in what only the host knows (name, advertised addresses) and
// checks everything, for configurations that were built rather than read. An
// error is a *Error with all faults.
func (c Config) Complete(h Host) (Config, error) {
	done, faults := c.complete(h)
	if err := newError("", faults); err != nil {
		return Config{}, err
	}
	return done, nil
}

// complete is the one place where defaults of the host are taken and values
// are judged.
func (c Config) complete(h Host) (Config, []Fault) {
	j := &judge{}
	c.Cluster.Placement, c.Client.Balance = strings.ToLower(c.Cluster.Placement), strings.ToLower(c.Client.Balance)
	c.Client.PipelineOrder = strings.ToLower(c.Client.PipelineOrder)
	c.Client.StrictCluster = c.StrictCluster(c.Client.Redirect)
	if c.Name == "" {
		c.Name = h.Name
		j.check("name", c.Name != "", "this host has no name: set one")
	}
	j.name("name", c.Name)
	j.name("zone", c.Zone)
	j.label("machine", c.Machine, maxMachine)
	j.check("weight", c.Weight == 0 || c.Weight >= minWeight && c.Weight <= maxWeight, "%v is no weight: want %v to %.0f", c.Weight, minWeight, maxWeight)
	j.check("data_dir", c.DataDir != "", "empty: want the path of a directory")
	j.check("data_dir", !strings.ContainsRune(c.DataDir, 0), "holds a zero byte: want the path of a directory")

	j.check("cluster.name", c.Cluster.Name != "", "empty: want the name of the cluster")
	j.name("cluster.name", c.Cluster.Name)
	j.within("cluster.shards", c.Cluster.Shards, shard.MaxShards)
	j.check("cluster.placement", c.Cluster.Placement == Balanced || c.Cluster.Placement == Ring,
		"%q is not a placement: want %q or %q", clip(c.Cluster.Placement), Balanced, Ring)
	j.within("cluster.ctrler_replicas", c.Cluster.CtrlerReplicas, MaxReplicas)
	j.within("cluster.group_replicas", c.Cluster.GroupReplicas, MaxReplicas)
	j.within("cluster.min_groups", cmp.Or(c.Cluster.MinGroups, 1), shard.MaxShards)
	j.maxGroups(c.Cluster)
	j.roles(c.Roles)

	listenFine := j.listen(c.Listen, h)
	c.Unprotected = j.unprotected(c.Unprotected)
	stated := c.Advertise
	c.Advertise = j.advertise(c.Listen, c.Advertise, listenFine, h, c.Gossip)
	if stated.Peer == "" && c.Advertise.Peer != c.Listen.Peer {
		c.warnings = slices.Concat(c.warnings, h.bridgeWarnings(c.Advertise.Peer))
	}

	c.HTTP.AllowedHosts = j.allowedHosts(c.HTTP.AllowedHosts)
	c.Gossip.Join = j.join(c.Gossip.Join)
	j.gossipKeys("gossip.key", c.Gossip.Key)
	j.gossipKeys("gossip.accept_keys", c.Gossip.AcceptKeys...)
	c.TLS = j.tls(c.TLS)
	j.tlsHosts(c.TLSHosts, c.TLS)
	c.TLSPeerNames = j.peerNames(c.TLSPeerNames)
	j.users(c.Users, c.Client.Password)
	j.check("groups.compare_interval", c.Groups.CompareInterval >= MinCompare, "%v is too short: want %v or more", c.Groups.CompareInterval, MinCompare)
	j.check("client.timeout", c.Client.Timeout >= time.Millisecond, "%v is too short: want 1ms or more", c.Client.Timeout)
	j.check("client.timeout", c.Client.Timeout <= MaxTimeout, "%v is too long: want %v or less", c.Client.Timeout, MaxTimeout)
	j.password(string(c.Client.Password))
	j.check("client.max_staleness", c.Client.MaxStaleness == 0 || c.Client.MaxStaleness >= MinStaleness,
		"%v is too short: want %v or more, or 0s for linearizable reads", c.Client.MaxStaleness, MinStaleness)
	j.check("client.max_staleness", c.Client.MaxStaleness <= MaxStaleness, "%v is too long: want %v or less", c.Client.MaxStaleness, MaxStaleness)
	j.check("client.balance", slices.Contains([]string{BalanceLeader, BalanceRoundRobin, BalanceLeastOutstanding}, c.Client.Balance),
		"%q is no way to balance reads: want %q, %q or %q", clip(c.Client.Balance), BalanceLeader, BalanceRoundRobin, BalanceLeastOutstanding)
	j.connections(c.Client)
	j.sentinelNames(c.SentinelNames)
	j.families(c.KeyFamilies)
	free := c.Storage.MinFree
	j.check("storage.min_free", free.Percent >= 0 && free.Bytes >= 0, "want a share of the disk or bytes, 0 or more")
	j.check("storage.min_free", free.Percent <= MaxSpacePercent, "%v%% is too much: want %d%% or less", free.Percent, MaxSpacePercent)
	if r := c.Migration.PullRate; r != AutoRate && r != Unlimited {
		j.check("migration.pull_rate", r >= MinRate, "%s is too slow: want %s or more", Rate(r), Rate(MinRate))
		j.check("migration.pull_rate", r <= MaxRate, "%s is too fast: want \"unlimited\"", Rate(r))
	}
	j.memory(c.Memory)
	j.within("migration.parallel_pulls", c.Migration.ParallelPulls, driver.MaxPulls)
	return c, j.faults
}

// Warning says in one line what is allowed and hardly meant: any of the Warnings,
// or a node that names no other to join and cannot be a cluster by itself. "" if there is nothing.
func (c Config) Warning() string {
	return strings.TrimSpace(strings.Join(c.Warnings(), " ") + " " + c.joinWarning())
}

// Warnings returns the likely mistakes that last while the node runs: a misspelled
// variable, or a password that is hardly meant as one. They quote no secret.
func (c Config) Warnings() []string {
	warnings := slices.Clone(c.warnings)
	for i, u := range c.Users {
		if slices.ContainsFunc(u.Keys, isKeyRule) {
			warnings = append(warnings, u.label(i)+`: keys takes plain patterns, not ACL rules: write "app:*" for "~app:*".`)
		}
		if slices.ContainsFunc(u.Channels, isChannelRule) {
			warnings = append(warnings, u.label(i)+`: channels takes plain patterns, not ACL rules: write "app:*" for "&app:*".`)
		}
		if slices.ContainsFunc(u.Deny, needsNoLogin) {
			warnings = append(warnings, u.label(i)+": deny has no effect on AUTH, HELLO, QUIT and RESET: leave them out.")
		}
	}
	return warnings
}

func (c Config) joinWarning() string {
	alone := !slices.ContainsFunc(c.Gossip.Join, func(a string) bool { return a != c.Listen.Gossip && a != c.Advertise.Gossip })
	text := "gossip.join names this node alone"
	switch {
	case !alone || (c.Roles.Ctrler || c.Roles.Auto) && c.Cluster.CtrlerReplicas == 1:
		return ""
	case c.Roles.Auto:
		text += fmt.Sprintf(": no cluster forms until other nodes join by that address, %d in all; list the first hosts there, the same on every host", c.Cluster.CtrlerReplicas)
	case c.Roles.Ctrler:
		text += fmt.Sprintf(": no cluster forms until ctrler nodes join by that address, %d in all; list all of them there, "+
			"or set cluster.ctrler_replicas and cluster.group_replicas to 1 for a node that works alone", c.Cluster.CtrlerReplicas)
	default:
		text += ", which is no ctrler: it is of no cluster until others join by that address; list the ctrler nodes there"
	}
	if c.unset {
		return "no key is set, so each has its default, and " + text
	}
	return text
}

// judge collects faults, one a key.
type judge struct{ faults []Fault }

func (j *judge) fault(key, format string, args ...any) { j.caused("", key, format, args...) }

func (j *judge) caused(by, key, format string, args ...any) {
	for _, f := range j.faults {
		if f.Key == key {
			return
		}
	}
	j.faults = append(j.faults, Fault{Key: key, Text: fmt.Sprintf(format, args...), cause: by})
}

func (j *judge) check(key string, fine bool, format string, args ...any) {
	if !fine {
		j.fault(key, format, args...)
	}
}

func (j *judge) within(key string, n, most int) {
	j.check(key, n >= 1, "%d is too few: want 1 or more", n)
	j.check(key, n <= most, "%d is too many: want %d or fewer", n, most)
}

func (j *judge) size(key string, n, least, most int64) {
	j.check(key, n >= least, "%s is too little: want %s or more", Size(n), Size(least))
	j.check(key, n <= most, "%s is too much: want %s or less", Size(n), Size(most))
}

func (j *judge) name(key, name string) { j.label(key, name, MaxName) }

func (j *judge) label(key, name string, most int) {
	j.check(key, len(name) <= most, "%d bytes long: want %d or fewer", len(name), most)
	bad := func(r rune) bool { return !unicode.IsPrint(r) || r == utf8.RuneError }
	j.check(key, strings.IndexFunc(name, bad) < 0, "%q holds an unprintable character", clip(name))
	j.check(key, strings.TrimSpace(name) == name, "%q begins or ends with a space", clip(name))
}

func (j *judge) connections(c Client) {
	if c.MaxClients != 0 {
		j.within("client.max_clients", c.MaxClients, mostClients)
	}
	j.check("client.idle_timeout", c.IdleTimeout >= 0, `%v is negative: want a duration such as "5m", or "0s" for never`, c.IdleTimeout)
	j.check("client.once_window", c.OnceWindow == 0 || c.OnceWindow >= time.Millisecond, "%v is too short: want 1ms or more", c.OnceWindow)
	j.check("client.pipeline_order", c.PipelineOrder == OrderStrict || c.PipelineOrder == OrderShard,
		"%q is not an order: want %q or %q", clip(c.PipelineOrder), OrderStrict, OrderShard)
	j.check("client.strict_cluster", !c.StrictCluster || !c.Standalone, "it is for cluster clients, which client.standalone refuses: set one of the two to false")
	j.check("client.standalone", !c.Standalone || !c.Redirect, "clients need CLUSTER to follow client.redirect: set one of the two to false")
}

func (j *judge) sentinelNames(names []string) {
	const key = "client.sentinel_names"
	j.check(key, len(names) <= maxSentinelNames, "%d names: want %d or fewer", len(names), maxSentinelNames)
	for i, name := range names {
		j.name(key, name)
		j.check(key, name != "" && !strings.Contains(name, " "), "%q is empty or holds a space: want a word, as in \"mymaster\"", clip(name))
		j.check(key, !slices.Contains(names[:i], name), "%q is listed twice", clip(name))
	}
}

// join returns the addresses, each with a port.
func (j *judge) join(addrs []string) (full []string) {
	j.check("gossip.join", len(addrs) > 0, "empty: list the gossip addresses of the ctrler nodes; a node alone lists its own")
	j.check("gossip.join", len(addrs) <= MaxJoin, "%d addresses: want %d or fewer", len(addrs), MaxJoin)
	for _, a := range addrs {
		full = append(full, withPort(a))
		host, _, why := split(withPort(a))
		j.check("gossip.join", why == "", "%q %s", clip(a), why)
		j.check("gossip.join", why != "" || !host.wildcard(), "%q is no address to dial: name the host", clip(a))
	}
	return full
}

// allowedHosts returns the names in the form in which they are compared.
func (j *judge) allowedHosts(hosts []string) (names []string) {
	for _, given := range hosts {
		h, _, why := split(withPort(given))
		j.check("http.allowed_hosts", why == "" && !h.wildcard(),
			`%q is not a host name: want one without scheme or wildcard, as in "kv.example.com"`, clip(given))
		names = append(names, strings.ToLower(strings.TrimSuffix(h.name, ".")))
	}
	return names
}

func (j *judge) password(p string) {
	j.check("client.password", len(p) <= MaxPassword, "%d bytes long: want %d or fewer", len(p), MaxPassword)
	j.check("client.password", !hashesNothing(Secret(p)), "it is the hash of an empty password, which anybody can guess: give a password in clear text")
	// It travels as an HTTP bearer token too.
	j.check("client.password", strings.IndexFunc(p, unicode.IsControl) < 0, "holds a control character: HTTP cannot carry it")
	j.check("client.password", strings.TrimSpace(p) == p, "begins or ends with a space: HTTP cannot carry it")
}

// clip keeps a quoted value readable in a one-line fault.
func clip(s string) string {
	const most = 80
	if len(s) <= most {
		return s
	}
	return strings.ToValidUTF8(s[:most], "") + "…"
}
