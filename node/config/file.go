package config

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"shardkv/internal/base/textfile"

	"github.com/BurntSushi/toml"
)

// Load reads a configuration file for a host. An error is a *Error, one line.
func Load(path string, h Host) (Config, error) {
	text, err := read(path)
	if err != nil {
		var pe *os.PathError
		if errors.As(err, &pe) {
			err = pe.Err
		}
		return Config{}, &Error{path, []Fault{{Text: "the configuration file cannot be read: " + err.Error()}}}
	}
	c, err := Parse(path, text, h)
	c.TLS = c.TLS.resolve(filepath.Dir(path))
	return c, err
}

func read(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, maxFile+1))
}

// Parse reads the text of a configuration file; file names it in errors, and
// the files of secrets are relative to it.
func Parse(file string, text []byte, h Host) (Config, error) {
	if len(text) > maxFile {
		return Config{}, &Error{file, []Fault{{Text: fmt.Sprintf("larger than %d KiB: not a configuration file", maxFile>>10)}}}
	}
	text = textfile.Normalize(text)
	tree := map[string]any{}
	if _, err := toml.Decode(string(text), &tree); err != nil {
		return Config{}, &Error{file, []Fault{syntaxFault(err, string(text))}}
	}
	c := Default()
	secrets := secretFiles{dir: filepath.Dir(file)}
	if hasClearSecret(tree) {
		secrets.clearPaths = []string{file}
	}
	faults := applyEnv(tree, h.Env)
	c.unset = len(tree) == 0
	secrets.readAll(tree)
	c.secretPaths = secrets.paths
	c.secretSums = secrets.sums
	c.clearPaths = secrets.clearPaths
	faults = append(faults, secrets.faults...)
	c.warnings, c.slips = envTypos(h.Env)
	c.warnings = append(c.warnings, secrets.warnings...)
	c.slips = append(c.slips, emptyPasswordSlips(tree, h.Env)...)
	tls, _ := tree["tls"].(map[string]any)
	c.peerOmitted = tls["peer"] == nil || tls["peer"] == ""
	client, _ := tree["client"].(map[string]any)
	c.StandaloneOmitted = client["standalone"] == nil
	c.StrictClusterOmitted = client["strict_cluster"] == nil
	cluster, _ := tree["cluster"].(map[string]any)
	c.Cluster.CtrlerReplicasOmitted, c.Cluster.GroupReplicasOmitted = cluster["ctrler_replicas"] == nil, cluster["group_replicas"] == nil
	c.Memory.noteKeys(tree)
	faults = append(faults, walk("", tree, &c)...)
	roles, _ := tree["roles"].(map[string]any)
	faults = append(faults, dropDefaultRoles(&c.Roles, roles)...)
	c, more := c.complete(h)
	for _, f := range more {
		// One fault a key: a value that could not be read left the default there.
		if !slices.ContainsFunc(faults, func(g Fault) bool { return g.Key == f.Key }) {
			faults = append(faults, f)
		}
	}
	for i := range faults {
		faults[i].Line = line(string(text), faults[i].Key)
		// A missing key may be misspelled. Without a line, its fault sorts after that of the misspelling.
		if faults[i].Line == 0 && faults[i].cause != "" && !hasUnknownKey(tree, faults[i].cause) {
			faults[i].Line = line(string(text), faults[i].cause)
		}
		if faults[i].Key == "users" {
			faults[i].Line = cmp.Or(faultyUserLine(string(text), tree["users"], c.Client.Password), faults[i].Line)
		}
		blameEnv(&faults[i], h.Env)
	}
	if err := newError(file, faults); err != nil {
		return Config{}, err
	}
	return c, nil
}

func syntaxFault(err error, file string) Fault {
	var pe toml.ParseError
	if !errors.As(err, &pe) {
		return Fault{Text: "not TOML"}
	}
	text := strings.TrimSuffix(pe.Message, ".")
	lines := strings.Split(file, "\n")
	code, _, _ := strings.Cut(lines[min(max(pe.Position.Line, 1), len(lines))-1], "#")
	switch lower := strings.ToLower(pe.LastKey); {
	case strings.ContainsAny(code, "\u00a0\u202f\u200b“”‘’"): // pasted from a web page, and hard to see
		text = "the line has a non-ASCII space or quotation mark: type it again"
	case strings.Contains(lower, "pas"), strings.Contains(lower, "key"): // mistyped or not, what was found there stays unsaid
		text = "want a string in quotes"
	case strings.HasPrefix(text, "expected value but found"):
		text = "want a value; text stands in quotes"
	}
	return Fault{Line: pe.Position.Line, Key: pe.LastKey, Text: "not TOML: " + text}
}

// walk puts the values of one table into c and returns what is wrong with them.
func walk(path string, table map[string]any, c *Config) []Fault {
	var faults []Fault
	for _, name := range slices.Sorted(maps.Keys(table)) {
		at, value := name, table[name]
		if path != "" {
			at = path + "." + name
		}
		sub, isTable := value.(map[string]any)
		switch set, known := keys[at]; {
		case known:
			if text := set(c, value); text != "" {
				faults = append(faults, Fault{Key: at, Text: text})
			}
		case path == "" && sections[name] && isTable:
			faults = append(faults, walk(name, sub, c)...)
		case path == "" && sections[name]:
			faults = append(faults, Fault{Key: at, Text: "want a table, as in [" + name + "]"})
		default:
			faults = append(faults, Fault{Key: at, Text: unknown(at)})
		}
	}
	return faults
}

// keys is every key of a file with what puts its value into a Config; a setter
// returns what is wrong with the value, "" if nothing is.
var keys = map[string]func(*Config, any) string{
	"name":      text(func(c *Config) *string { return &c.Name }),
	"data_dir":  text(func(c *Config) *string { return &c.DataDir }),
	"zone":      text(func(c *Config) *string { return &c.Zone }),
	"machine":   text(func(c *Config) *string { return &c.Machine }),
	"weight":    weight,
	"log_level": logLevel(func(c *Config) *slog.Level { return &c.LogLevel }),

	"cluster.name":            text(func(c *Config) *string { return &c.Cluster.Name }),
	"cluster.shards":          count(func(c *Config) *int { return &c.Cluster.Shards }),
	"cluster.placement":       text(func(c *Config) *string { return &c.Cluster.Placement }),
	"cluster.ctrler_replicas": voters(func(c *Config) (*int, *bool) { return &c.Cluster.CtrlerReplicas, &c.Cluster.CtrlerReplicasAuto }),
	"cluster.group_replicas":  voters(func(c *Config) (*int, *bool) { return &c.Cluster.GroupReplicas, &c.Cluster.GroupReplicasAuto }),
	"cluster.min_groups":      nonZero(func(c *Config) *int { return &c.Cluster.MinGroups }),
	familiesKey:               keyFamilies,
	"cluster.colocate":        boolean(func(c *Config) *bool { return &c.Cluster.Colocate }),
	"cluster.max_groups":      count(func(c *Config) *int { return &c.Cluster.MaxGroups }),
	"cluster.replace_after":   replaceAfter,
	"cluster.rebalance_after": rebalanceAfter,

	"roles.ctrler":       boolean(func(c *Config) *bool { return &c.Roles.Ctrler }),
	"roles.groups":       groups,
	"roles.auto":         boolean(func(c *Config) *bool { return &c.Roles.Auto }),
	"roles.max_replicas": maxReplicas,

	"listen.client": text(func(c *Config) *string { return &c.Listen.Client }),
	"listen.peer":   text(func(c *Config) *string { return &c.Listen.Peer }),
	"listen.gossip": text(func(c *Config) *string { return &c.Listen.Gossip }),
	"listen.http":   text(func(c *Config) *string { return &c.Listen.HTTP }),

	"listen.unprotected": texts("ports", "client", func(c *Config) *[]string { return &c.Unprotected }),

	"advertise.client": given(text(func(c *Config) *string { return &c.Advertise.Client })),
	"advertise.peer":   given(text(func(c *Config) *string { return &c.Advertise.Peer })),
	"advertise.gossip": given(text(func(c *Config) *string { return &c.Advertise.Gossip })),
	"advertise.http":   given(text(func(c *Config) *string { return &c.Advertise.HTTP })),

	"listen.sentinel":    text(func(c *Config) *string { return &c.Listen.Sentinel }),
	"advertise.sentinel": text(func(c *Config) *string { return &c.Advertise.Sentinel }),

	"gossip.join":        texts("addresses", "10.0.0.1:7381", func(c *Config) *[]string { return &c.Gossip.Join }),
	"gossip.key":         gossipKey(func(c *Config) *Secret { return &c.Gossip.Key }),
	"gossip.accept_keys": acceptKeys,

	"gossip.prefer_seed_network": boolean(func(c *Config) *bool { return &c.Gossip.PreferSeedNetwork }),

	"tls.ca":     text(func(c *Config) *string { return &c.TLS.CA }),
	"tls.ca_key": text(func(c *Config) *string { return &c.TLS.CAKey }),
	"tls.hosts":  texts("hosts", "kv.example.com", func(c *Config) *[]string { return &c.TLSHosts }),
	"tls.cert":   text(func(c *Config) *string { return &c.TLS.Cert }),
	"tls.key":    text(func(c *Config) *string { return &c.TLS.Key }),
	"tls.peer":   text(func(c *Config) *string { return &c.TLS.Peer }),
	"tls.client": boolean(func(c *Config) *bool { return &c.TLS.Client }),
	"tls.http":   boolean(func(c *Config) *bool { return &c.TLS.HTTP }),

	"tls.peer_names": texts("DNS names", "*.kv.example.com", func(c *Config) *[]string { return &c.TLSPeerNames }),

	"users": users,

	"groups.auto_join":        boolean(func(c *Config) *bool { return &c.Groups.AutoJoin }),
	"groups.compare_interval": duration(func(c *Config) *time.Duration { return &c.Groups.CompareInterval }),

	"client.timeout":         duration(func(c *Config) *time.Duration { return &c.Client.Timeout }),
	"client.redirect":        boolean(func(c *Config) *bool { return &c.Client.Redirect }),
	"client.password":        password(func(c *Config) *Secret { return &c.Client.Password }),
	"client.max_staleness":   duration(func(c *Config) *time.Duration { return &c.Client.MaxStaleness }),
	"client.follower_reads":  boolean(func(c *Config) *bool { return &c.Client.FollowerReads }),
	"client.spread_hot_keys": boolean(func(c *Config) *bool { return &c.Client.SpreadHotKeys }),
	"client.balance":         text(func(c *Config) *string { return &c.Client.Balance }),
	"client.max_clients":     nonZero(func(c *Config) *int { return &c.Client.MaxClients }),
	"client.idle_timeout":    duration(func(c *Config) *time.Duration { return &c.Client.IdleTimeout }),
	"client.once_window":     onceWindow,
	"client.pipeline_order":  text(func(c *Config) *string { return &c.Client.PipelineOrder }),
	"client.strict_cluster":  boolean(func(c *Config) *bool { return &c.Client.StrictCluster }),
	"client.standalone":      boolean(func(c *Config) *bool { return &c.Client.Standalone }),
	"client.sentinel_spread": boolean(func(c *Config) *bool { return &c.Client.SentinelSpread }),
	"client.sentinel_names":  texts("names", "mymaster", func(c *Config) *[]string { return &c.SentinelNames }),

	"http.allowed_hosts": texts("host names", "kv.example.com", func(c *Config) *[]string { return &c.HTTP.AllowedHosts }),

	"storage.min_free":    space(func(c *Config) *Space { return &c.Storage.MinFree }),
	"storage.compression": boolean(func(c *Config) *bool { return &c.Storage.Compression }),

	"memory.total":         memoryTotal,
	"memory.memtable":      size(func(c *Config) *int64 { return &c.Memory.Memtable }),
	"memory.log_cache":     size(func(c *Config) *int64 { return &c.Memory.LogCache }),
	"memory.client_output": size(func(c *Config) *int64 { return &c.Memory.ClientOutput }),
	"memory.commands":      size(func(c *Config) *int64 { return &c.Memory.Commands }),
	"memory.work":          size(func(c *Config) *int64 { return &c.Memory.Work }),
	"memory.batches":       size(func(c *Config) *int64 { return &c.Memory.Batches }),

	"migration.pull_rate":      rate(func(c *Config) *int64 { return &c.Migration.PullRate }),
	"migration.parallel_pulls": count(func(c *Config) *int { return &c.Migration.ParallelPulls }),
}

var sections = func() map[string]bool {
	s := map[string]bool{}
	for key := range keys {
		if table, _, ok := strings.Cut(key, "."); ok {
			s[table] = true
		}
	}
	return s
}()
