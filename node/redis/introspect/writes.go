package introspect

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"shardkv/internal/kv"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
)

// importPrefix begins the name that `shardkv import` gives its connections. The rest names the copy.
const importPrefix = "shardkv-import-"

// writeCounts tells an import whether another client has written to a database through this node.
// All writes of one import in a row count as one, so the count holds even if the import is killed.
// CONFIG RESETSTAT does not clear it.
type writeCounts struct {
	writes  atomic.Int64
	flushes atomic.Int64

	mu       sync.Mutex
	importer string // the last import that wrote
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

// besides returns the count without the writes of one import.
func (w *writeCounts) besides(client string) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if client != "" && client == w.importer {
		return w.writes.Load() - 1
	}
	return w.writes.Load()
}

// countDataWrites counts once for neighbours that write to the same database, since all
// connections share the counters.
func (s *Stats) countDataWrites(c *clients.Client, cmds []kv.Command) {
	counted := -1
	for i := range cmds {
		cmd := &cmds[i]
		if !cmd.IsWrite() {
			continue
		}
		if int(cmd.DB) != counted {
			counted = int(cmd.DB)
			s.writes[cmd.DB].add(c.Label().Name)
		}
		if db, _ := cmd.Fills(); db != cmd.DB {
			s.writes[db].add(c.Label().Name)
		}
	}
}

// countWrite counts a flush, a script or a queued command. Any script that may write counts, for
// the database of its connection.
func (s *Stats) countWrite(c *clients.Client, cmd *command.Command) {
	switch cmd.FullName {
	case "flushall":
		for db := range s.writes {
			s.writes[db].flushes.Add(1)
		}
	case "flushdb":
		s.writes[c.DB()].flushes.Add(1)
	case "eval", "evalsha", "fcall":
		s.writes[c.DB()].add(c.Label().Name)
	default:
		if cmd.OnData && cmd.Flags.Has(kv.FlagWrite) {
			s.writes[c.DB()].add(c.Label().Name)
		}
	}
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
	for db := range kv.Databases {
		counts := &r.Stats.writes[kv.DBOf(db)]
		writes := counts.besides(r.client.Label().Name)
		if flushes := counts.flushes.Load(); writes+flushes > 0 {
			fields = append(fields, Field{"writes_db" + strconv.Itoa(db), fmt.Sprintf("writes=%d,flushes=%d", writes, flushes)})
		}
	}
	return Section{"Writes", fields}
}
