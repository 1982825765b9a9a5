package rediscopy

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"shardkv/internal/base/glob"
)

const (
	statsTimeout = 2 * time.Second
	silentPause  = 10 * time.Second // before a node that did not answer is asked again
)

// writeCount says how often other clients have written through one process of shardkv.
type writeCount struct {
	RunID   string `json:"run_id"`
	Writes  int64  `json:"writes"`
	Flushes int64  `json:"flushes"`
}

// writeReports has the INFO writes of shardkv's nodes, by their names.
type writeReports map[string]fields

// sum adds up each node's counts for the databases that are wanted.
func (r writeReports) sum(wanted func(db int) bool) map[string]writeCount {
	counts := map[string]writeCount{}
	for node, info := range r {
		count := writeCount{RunID: info["run_id"]}
		for name, line := range info {
			number, ok := strings.CutPrefix(name, "writes_db")
			if db, _ := strconv.Atoi(number); ok && wanted(db) {
				of := splitFields(line, ",", "=")
				count.Writes += of.int("writes")
				count.Flushes += of.int("flushes")
			}
		}
		counts[node] = count
	}
	return counts
}

// writePoller reads INFO writes from all nodes. It keeps its connections, since Follow asks before each write.
type writePoller struct {
	server *server
	ask    command
	nodes  map[string]*polledNode // by address
}

type polledNode struct {
	client client
	failed time.Time
}

// newWritePoller has the nodes leave out the writes to keys that the filter does not keep.
func newWritePoller(s *server, keys glob.Filter) *writePoller {
	ask := command{"info", "server", "writes"}
	for _, pattern := range keys.Match {
		ask = append(ask, "match:"+pattern)
	}
	for _, pattern := range keys.Exclude {
		ask = append(ask, "exclude:"+pattern)
	}
	seed := &polledNode{client: s.openNode(s.Addr, 0, noLimit)}
	return &writePoller{server: s, ask: ask, nodes: map[string]*polledNode{s.Addr: seed}}
}

func (p *writePoller) close() {
	for _, node := range p.nodes {
		node.client.Close()
	}
}

// poll leaves out the nodes that do not answer or do not count, and says whether there are none.
func (p *writePoller) poll(ctx context.Context) (reports writeReports, complete bool) {
	first := p.nodes[p.server.Addr].writes(ctx, p.ask)
	if first == nil {
		return nil, false
	}
	addrs := strings.FieldsFunc(first["other_nodes"], func(r rune) bool { return r == ',' })
	infos := make([]fields, len(addrs))
	ctx, cancel := context.WithTimeout(ctx, statsTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i, addr := range addrs {
		node := p.node(addr)
		if time.Since(node.failed) < silentPause {
			continue
		}
		wg.Go(func() {
			infos[i] = node.writes(ctx, p.ask)
			if infos[i] == nil {
				node.failed = time.Now()
			}
		})
	}
	wg.Wait()
	reports = writeReports{first["node"]: first}
	for _, info := range infos {
		if info != nil {
			reports[info["node"]] = info
		}
	}
	return reports, len(reports) > len(addrs)
}

func (p *writePoller) node(addr string) *polledNode {
	if p.nodes[addr] == nil {
		quick := &server{Endpoint: p.server.Endpoint}
		quick.Timeout = statsTimeout
		p.nodes[addr] = &polledNode{client: quick.openNode(addr, 0, noLimit)}
	}
	return p.nodes[addr]
}

// writes returns nil if the node does not give that section.
func (n *polledNode) writes(ctx context.Context, ask command) fields {
	text, err := n.client.do(ctx, ask...).Text()
	if err != nil || !strings.Contains(text, "# Writes") {
		return nil
	}
	return splitFields(text, "\r\n", ":")
}
