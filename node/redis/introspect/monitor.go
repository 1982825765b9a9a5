package introspect

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/peercall"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
)

// A monitor polls the feed of each node, which records commands only while somebody polls.
// So a slow monitor loses lines, and never holds up a client.
const (
	pollEvery = 100 * time.Millisecond
	feedLease = 3 * time.Second

	feedBytes    = 2 << 20 // of the lines that a node keeps
	lineOverhead = 32
	maxShownArg  = 1 << 10 // bytes
	maxLineBytes = 16 << 10
)

// feed has the newest commands of this node's clients.
type feed struct {
	active atomic.Bool

	mu    sync.Mutex
	lease *time.Timer
	lines []string
	bytes int
	next  uint64 // number of the next line
}

// Show offers monitors a command that a client has sent. As in Redis, they do not see admin
// commands, nor the arguments that may be passwords.
func (n *Node) Show(c *clients.Client, cmd *command.Command, args [][]byte) {
	if n.feed.active.Load() && !cmd.Flags.Has(kv.FlagAdmin) {
		n.feed.add(n.monitorLine(c, args[0], redact(cmd, args[1:])))
	}
}

func (n *Node) monitorLine(c *clients.Client, name []byte, args [][]byte) string {
	now := n.config.Now()
	line := appendQuoted(fmt.Appendf(nil, "%d.%06d [%d %s]", now.Unix(), now.Nanosecond()/1000, kv.DBNumber(c.DB()), c.IO.RemoteAddr()), name)
	for i, arg := range args {
		if len(line) > maxLineBytes {
			return string(appendQuoted(line, fmt.Appendf(nil, "... (%d more arguments)", len(args)-i)))
		} else if len(arg) > maxShownArg {
			arg = fmt.Appendf(arg[:maxShownArg:maxShownArg], "... (%d more bytes)", len(arg)-maxShownArg)
		}
		line = appendQuoted(line, arg)
	}
	return string(line)
}

// appendQuoted appends a space and a word, with the escapes that redis-cli reads.
func appendQuoted(line, word []byte) []byte {
	line = append(line, ' ', '"')
	for _, c := range word {
		switch {
		case c == '"' || c == '\\':
			line = append(line, '\\', c)
		case c >= ' ' && c <= '~':
			line = append(line, c)
		case c >= '\a' && c <= '\n' || c == '\r':
			line = append(line, '\\', "abtn  r"[c-'\a'])
		default:
			line = fmt.Appendf(line, `\x%02x`, c)
		}
	}
	return append(line, '"')
}

func (f *feed) add(line string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.active.Load() {
		return
	}
	f.lines, f.next = append(f.lines, line), f.next+1
	for f.bytes += len(line) + lineOverhead; f.bytes > feedBytes; f.lines = f.lines[1:] {
		f.bytes, f.lines[0] = f.bytes-len(f.lines[0])-lineOverhead, ""
	}
}

func (f *feed) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.active.Store(false)
	f.lines, f.bytes = nil, 0
}

// page is the answer to a poll.
type page struct {
	lines      []string
	lost, next uint64
}

// fromNow is the cursor of a first poll.
const fromNow = 1<<64 - 1

// poll renews the lease and returns the lines from a number on.
func (f *feed) poll(from uint64) page {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lease == nil {
		f.lease = time.AfterFunc(feedLease, f.stop)
	}
	f.lease.Reset(feedLease)
	f.active.Store(true)
	wanted := f.next - min(from, f.next)
	kept := min(wanted, uint64(len(f.lines)))
	return page{append([]string(nil), f.lines[len(f.lines)-int(kept):]...), wanted - kept, f.next}
}

// monitorCall asks for a node's lines from a position on.
var monitorCall = peercall.New(transport.KindMonitor, peercall.Uvarint, peercall.Wire(appendPage, readPage))

func appendPage(b []byte, p page) []byte {
	return wire.AppendStrings(wire.AppendUvarints(b, p.lost, p.next), p.lines)
}

func readPage(r *wire.Reader) page {
	return page{lost: r.Uvarint(), next: r.Uvarint(), lines: r.Strings()}
}

func (n *Node) serveMonitor(_ context.Context, _ string, from uint64) (page, error) {
	return n.feed.poll(from), nil
}

// Monitor is one client's position in the feeds.
type Monitor struct {
	node    *Node
	cursors map[string]uint64 // by node; "" is this one
	partial bool              // the last poll has missed a node
	warned  bool              // the client has been told so
}

// Monitor starts the feeds of all live nodes, so that commands after its return are seen.
func (n *Node) Monitor(ctx context.Context) *Monitor {
	m := &Monitor{node: n}
	m.poll(ctx)
	return m
}

// Next waits for a moment and returns the new lines, in the order of each node. ok is false once
// ctx has ended.
func (m *Monitor) Next(ctx context.Context) (lines []string, ok bool) {
	if !wake.Sleep(ctx, pollEvery) {
		return nil, false
	}
	lines = m.poll(ctx)
	if m.partial && !m.warned && ctx.Err() == nil {
		lines = append(lines, m.notice("a node does not answer, so its commands are not shown"))
	}
	m.warned = m.partial
	return lines, true
}

// notice has the form of a command, so that clients can parse it.
func (m *Monitor) notice(text string) string {
	return fmt.Sprintf(`%d.000000 [0 shardkv] "(%s)"`, m.node.config.Now().Unix(), text)
}

func (m *Monitor) poll(ctx context.Context) (lines []string) {
	ctx, cancel := context.WithTimeout(ctx, feedLease/3)
	defer cancel()
	nodes := append([]string{""}, m.node.peers()...)
	cursors := make(map[string]uint64, len(nodes))
	for _, node := range nodes {
		from, known := m.cursors[node]
		if !known {
			from = fromNow
		}
		cursors[node] = from
	}
	own := m.node.feed.poll(cursors[""])
	pages := peercall.Gather(ctx, nodes[1:], func(ctx context.Context, node string) (page, error) {
		return monitorCall.Ask(ctx, m.node.config.Network, node, cursors[node])
	})
	pages[""] = own
	for _, node := range nodes {
		p, answered := pages[node]
		if !answered {
			continue
		}
		cursors[node] = p.next
		if p.lost > 0 {
			lines = append(lines, m.notice(fmt.Sprint(p.lost, " commands not shown")))
		}
		lines = append(lines, p.lines...)
	}
	m.cursors = cursors
	m.partial = missesNode(m.node, pages)
	return lines
}

// peers returns the other live nodes.
func (n *Node) peers() []string {
	if n.config.Network == nil {
		return nil
	}
	return n.config.Peers()
}
