package config

import (
	"cmp"
	"encoding/base64"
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

	"shardkv/internal/base/timespan"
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
	faults := applyEnv(tree, h.Env)
	c.unset = len(tree) == 0
	secrets := secretFiles{dir: filepath.Dir(file)}
	secrets.readAll(tree)
	c.secretPaths = secrets.paths
	faults, c.warnings = append(faults, secrets.faults...), append(envTypos(h.Env), secrets.warnings...)
	tls, _ := tree["tls"].(map[string]any)
	c.peerOmitted = tls["peer"] == nil || tls["peer"] == ""
	client, _ := tree["client"].(map[string]any)
	c.StandaloneOmitted = client["standalone"] == nil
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
	"weight":    weight,
	"log_level": logLevel(func(c *Config) *slog.Level { return &c.LogLevel }),

	"cluster.name":            text(func(c *Config) *string { return &c.Cluster.Name }),
	"cluster.shards":          count(func(c *Config) *int { return &c.Cluster.Shards }),
	"cluster.placement":       text(func(c *Config) *string { return &c.Cluster.Placement }),
	"cluster.ctrler_replicas": count(func(c *Config) *int { return &c.Cluster.CtrlerReplicas }),
	"cluster.group_replicas":  count(func(c *Config) *int { return &c.Cluster.GroupReplicas }),
	"cluster.min_groups":      minGroups,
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

	"advertise.client": given(text(func(c *Config) *string { return &c.Advertise.Client })),
	"advertise.peer":   given(text(func(c *Config) *string { return &c.Advertise.Peer })),
	"advertise.gossip": given(text(func(c *Config) *string { return &c.Advertise.Gossip })),
	"advertise.http":   given(text(func(c *Config) *string { return &c.Advertise.HTTP })),

	"listen.sentinel":    text(func(c *Config) *string { return &c.Listen.Sentinel }),
	"advertise.sentinel": text(func(c *Config) *string { return &c.Advertise.Sentinel }),

	"gossip.join":        texts("addresses", "10.0.0.1:7381", func(c *Config) *[]string { return &c.Gossip.Join }),
	"gossip.key":         gossipKey(func(c *Config) *Secret { return &c.Gossip.Key }),
	"gossip.accept_keys": acceptKeys,

	"tls.ca":     text(func(c *Config) *string { return &c.TLS.CA }),
	"tls.ca_key": text(func(c *Config) *string { return &c.TLS.CAKey }),
	"tls.hosts":  texts("hosts", "kv.example.com", func(c *Config) *[]string { return &c.TLSHosts }),
	"tls.cert":   text(func(c *Config) *string { return &c.TLS.Cert }),
	"tls.key":    text(func(c *Config) *string { return &c.TLS.Key }),
	"tls.peer":   text(func(c *Config) *string { return &c.TLS.Peer }),
	"tls.client": boolean(func(c *Config) *bool { return &c.TLS.Client }),
	"tls.http":   boolean(func(c *Config) *bool { return &c.TLS.HTTP }),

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
	"client.max_clients":     maxClients,
	"client.idle_timeout":    duration(func(c *Config) *time.Duration { return &c.Client.IdleTimeout }),
	"client.once_window":     onceWindow,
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

// scalar makes the setter of a key whose TOML value is a V, which wanted describes.
// If parse returns an error, the field keeps its default.
func scalar[V, T any](wanted string, parse func(V) (T, error)) func(field func(*Config) *T) func(*Config, any) string {
	return func(field func(*Config) *T) func(*Config, any) string {
		return func(c *Config, v any) string {
			raw, ok := v.(V)
			if !ok {
				return want(wanted, v)
			}
			parsed, err := parse(raw)
			if err != nil {
				return err.Error()
			}
			*field(c) = parsed
			return ""
		}
	}
}

// The types of scalar keys.
var (
	text      = scalar("a string in quotes", func(s string) (string, error) { return s, nil })
	password  = scalar("a string in quotes", func(s string) (Secret, error) { return Secret(s), nil })
	count     = scalar("a whole number", func(n int64) (int, error) { return int(n), nil })
	boolean   = scalar("true or false", func(b bool) (bool, error) { return b, nil })
	logLevel  = scalar("a string in quotes", ParseLogLevel)
	gossipKey = scalar("a string in quotes", parseGossipKey)
	duration  = scalar(`a duration in quotes, as in "5s"`, parseDuration)
	size      = scalar(`bytes with a unit in quotes, as in "64MiB"`, parseMemory)
	space     = scalar(`an amount of space in quotes, as in "5%" or "512MiB"`, ParseSpace)
	rate      = scalar(`"auto", "unlimited" or a rate in quotes, as in "12MiB/s"`, parseRate)
)

// given refuses the empty string where it would silently mean "not given".
func given(set func(*Config, any) string) func(*Config, any) string {
	return func(c *Config, v any) string {
		if v == "" {
			return "empty: want host:port, or leave the key out"
		}
		return set(c, v)
	}
}

// ParseLogLevel reads debug, info, warn or error, in any letter case.
func ParseLogLevel(s string) (slog.Level, error) {
	for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
		if strings.EqualFold(s, level.String()) {
			return level, nil
		}
	}
	return 0, fmt.Errorf("%q is not a log level: want debug, info, warn or error", s)
}

// texts reads a list of strings; what and example describe them in a fault.
func texts(what, example string, field func(*Config) *[]string) func(*Config, any) string {
	return func(c *Config, v any) string {
		all, why := stringList(what, example, v)
		if why == "" {
			*field(c) = all
		}
		return why
	}
}

func stringList(what, example string, v any) (all []string, why string) {
	list, ok := v.([]any)
	if !ok {
		return nil, want(fmt.Sprintf("a list of %s, as in [%q]", what, example), v)
	}
	for _, item := range list {
		s, ok := item.(string)
		if !ok {
			return nil, "among the " + what + ", " + want("a string in quotes", item)
		}
		all = append(all, s)
	}
	return all, ""
}

func parseGossipKey(s string) (Secret, error) {
	raw, err := base64.StdEncoding.Strict().DecodeString(s)
	if err != nil || strings.ContainsAny(s, "\r\n") {
		return "", errors.New("not base64: `head -c 32 /dev/urandom | base64` makes a key") // s may be a mistyped key, so it is not shown
	}
	return Secret(raw), nil
}

func parseDuration(s string) (time.Duration, error) {
	d, err := timespan.Parse(s)
	if err != nil {
		return 0, fmt.Errorf(`%q is not a duration: want a number with a unit, as in "5s" or "500ms"`, s)
	}
	return d, nil
}

func replaceAfter(c *Config, v any) string {
	s, _ := v.(string)
	d, _ := timespan.Parse(s) // 0 if it is none
	if d < time.Millisecond && !strings.EqualFold(s, "never") {
		return `want a duration above zero in quotes, as in "5m", or "never"`
	}
	c.Cluster.ReplaceAfter = d
	return ""
}

func rebalanceAfter(c *Config, v any) string {
	s, _ := v.(string)
	d, _ := timespan.Parse(s) // 0 if it is none
	if d < time.Second {
		return `want a duration of 1s or more in quotes, as in "1m"; ` + "`shardkv rebalance pause` stops the planner"
	}
	c.Cluster.RebalanceAfter = d
	return ""
}

// maxClients refuses the 0 that stands for the default in a Config.
func maxClients(c *Config, v any) string {
	if v == int64(0) {
		return "0 is too few: want 1 or more"
	}
	return count(func(c *Config) *int { return &c.Client.MaxClients })(c, v)
}

// onceWindow refuses the 0 that stands for the default in a Config.
func onceWindow(c *Config, v any) string {
	fault := duration(func(c *Config) *time.Duration { return &c.Client.OnceWindow })(c, v)
	if fault == "" && c.Client.OnceWindow == 0 {
		return `0s would remember no command: want a duration such as "10m"`
	}
	return fault
}

// want says which type was wanted and which was found, never the value: it may
// be a password under the wrong key.
func want(wanted string, found any) string {
	kind := "a date or time"
	switch found.(type) {
	case string:
		kind = "a string"
	case int64:
		kind = "a whole number"
	case float64:
		kind = "a number with a fraction"
	case bool:
		kind = "true or false"
	case []any:
		kind = "a list"
	case map[string]any, []map[string]any:
		kind = "a table"
	}
	return "want " + wanted + ", found " + kind
}
