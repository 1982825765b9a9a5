package introspect

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
)

const (
	// importPrefix begins the name that `shardkv import` gives its connections. The rest names the copy.
	importPrefix = "shardkv-import-"

	maxWatches      = 8        // of one database; a further one replaces the oldest
	maxPatternBytes = 16 << 10 // of one watch
)

// writeCounts tells an import whether another client has written to a database through this node.
// All writes of one import in a row count as one, so the count holds even if the import is killed.
// CONFIG RESETSTAT does not clear it.
type writeCounts struct {
	writes  atomic.Int64
	flushes atomic.Int64
	watched atomic.Bool // some watch has not been hit

	mu       sync.Mutex
	importer string // the last import that wrote
	watches  []*watch
}

// watch is the count for an import that copies only some keys. It begins as the count of all writes,
// whose keys are unknown. It rises by one for each INFO that follows a hit, so the watch of
// an import that has ended costs nothing after its first hit.
type watch struct {
	client string
	keys   glob.Filter
	writes int64
	hit    bool // another client has written one of the keys since the last INFO
}

func (w *writeCounts) add(client string) {
	if !strings.HasPrefix(client, importPrefix) {
		w.writes.Add(1)
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.importer != client {
		w.importer = client
		w.writes.Add(1)
	}
}

// notify shows a write to the watches.
func (w *writeCounts) notify(client string, cmd *kv.Command) {
	if !w.watched.Load() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	watched := false
	for _, watch := range w.watches {
		watch.hit = watch.hit || watch.client != client && slices.ContainsFunc(cmd.Keys(), watch.keys.Keeps)
		watched = watched || !watch.hit
	}
	w.watched.Store(watched)
}

// besides returns the count without the writes of one import, and without those to keys that it leaves out.
func (w *writeCounts) besides(client string, keys glob.Filter) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !keys.IsZero() {
		w.watched.Store(true) // before the count is read, so that no write falls in between
	}
	writes := w.writes.Load()
	if client != "" && client == w.importer {
		writes--
	}
	if keys.IsZero() {
		return writes
	}
	i := slices.IndexFunc(w.watches, func(watch *watch) bool { return watch.client == client })
	if i < 0 {
		w.watches = slices.Insert(w.watches, 0, &watch{client: client, keys: keys, writes: writes})
		w.watches = w.watches[:min(len(w.watches), maxWatches)]
		return writes
	}
	own := w.watches[i]
	if own.hit {
		own.writes++
		own.hit = false
	}
	return own.writes
}

// CountWrites takes the name of a client, if any, and its commands. It counts once for neighbours
// that write to the same database, since all connections share the counters.
func (s *Stats) CountWrites(client string, cmds ...kv.Command) {
	counted := -1
	for i := range cmds {
		cmd := &cmds[i]
		if !cmd.IsWrite() {
			continue
		}
		if int(cmd.DB) != counted {
			counted = int(cmd.DB)
			s.writes[cmd.DB].add(client)
		}
		s.writes[cmd.DB].notify(client, cmd)
		if db, _ := cmd.Fills(); db != cmd.DB {
			s.writes[db].add(client)
			s.writes[db].notify(client, cmd)
		}
	}
}

// CountFlush counts a flush of one database, or of all.
func (s *Stats) CountFlush(db uint8, all bool) {
	for i := range s.writes {
		if all || i == int(db) {
			s.writes[i].flushes.Add(1)
		}
	}
}

// watchedKeys reads the arguments match:PATTERN and exclude:PATTERN of an import. It ignores them
// if the user may not see all keys, since the count would tell their names.
func (r request) watchedKeys() (keys glob.Filter) {
	size := 0
	for _, arg := range r.args {
		size += len(arg)
		switch kind, pattern, _ := strings.Cut(string(arg), ":"); kind {
		case "match":
			keys.Match = append(keys.Match, pattern)
		case "exclude":
			keys.Exclude = append(keys.Exclude, pattern)
		}
	}
	if size > maxPatternBytes || !r.client.User().AllKeys() || !strings.HasPrefix(r.client.Label().Name, importPrefix) {
		return glob.Filter{}
	}
	return keys
}

// writesSection is INFO writes. It names the other live nodes, since the node may refuse CLUSTER NODES.
func (r request) writesSection() Section {
	topology := r.config.Topology()
	var others []string
	for _, p := range topology.Nodes {
		if p.Alive && p.ID != topology.Self {
			others = append(others, net.JoinHostPort(p.Host, strconv.Itoa(p.Port)))
		}
	}
	fields := []Field{{"other_nodes", strings.Join(others, ",")}}
	client := r.client.Label().Name
	keys := r.watchedKeys()
	for db := range kv.Databases {
		counts := &r.Stats.writes[kv.DBOf(db)]
		writes := counts.besides(client, keys)
		if flushes := counts.flushes.Load(); writes+flushes > 0 {
			fields = append(fields, Field{"writes_db" + strconv.Itoa(db), fmt.Sprintf("writes=%d,flushes=%d", writes, flushes)})
		}
	}
	return Section{"Writes", fields}
}
