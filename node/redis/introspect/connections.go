package introspect

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/peercall"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
)

const (
	peerTimeout = 2 * time.Second
	// maxListBytes of one node's CLIENT LIST fit a message, which is about 20,000 clients.
	maxListBytes = kv.MaxReply
)

// clientsCall carries the arguments of a command in onClients, and its reply.
var clientsCall = peercall.New(transport.KindClients, peercall.Bytes, peercall.Bytes)

// onClients has one node's part of the commands that cover all nodes. A request from another
// node has no client.
var onClients = map[string]func(request) kv.Reply{
	"client|kill":    request.killHere,
	"client|list":    request.listHere,
	"client|unblock": request.unblockHere,
}

// everywhere adds the replies of the other live nodes to this one's, which is a number or a
// text. silent says that a node gave none.
func (r request) everywhere(here kv.Reply) (sum kv.Reply, silent bool) {
	if here.Kind == kv.Error {
		return here, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), peerTimeout)
	defer cancel()
	peers := slices.Sorted(slices.Values(r.peers()))
	answers := clientsCall.AskAll(ctx, r.config.Network, peers, kv.AppendItem(nil, r.args))
	for _, node := range peers {
		var p kv.Reply
		if answer, ok := answers[node]; ok {
			p = kv.ReadReply(wire.NewReader(answer))
		}
		if p.Kind == here.Kind {
			here.Int, here.Data = here.Int+p.Int, append(here.Data, p.Data...)
		} else {
			silent = true
		}
	}
	return here, silent || missesNode(r.Node, answers)
}

// missesNode says whether some answers lack a node that runs, or has only lately fallen silent.
func missesNode[A any](n *Node, answers map[string]A) bool {
	return !n.config.Broker.Complete(func(node string) bool {
		_, ok := answers[node]
		return ok
	})
}

var silentNode = kv.ErrorReply("TRYAGAIN a node did not answer: see `shardkv status`")

func (n *Node) serveClients(_ context.Context, _ string, req []byte) ([]byte, error) {
	if args, _ := kv.ReadItem(req); len(args) > 0 {
		if cmd, fits := command.Resolve(args); fits && onClients[cmd.FullName] != nil {
			return onClients[cmd.FullName](request{Node: n, args: args}).Append(nil), nil
		}
	}
	return nil, errors.New("not a command on clients")
}

// clientList is CLIENT LIST [TYPE type | ID id …]. Without a filter it leaves out
// a node that does not answer, since operators need it most during an outage.
func (r request) clientList() kv.Reply {
	p, silent := r.everywhere(r.listHere())
	if silent && len(r.args) > 2 {
		return silentNode
	}
	if p.Kind == kv.Bulk {
		p.Kind = kv.Verbatim
	}
	return p
}

func (r request) listHere() kv.Reply {
	var f clientFilter
	switch args := r.args[2:]; {
	case len(args) == 2 && kv.IsWord(args[0], "TYPE"):
		if refusal := f.add(args[0], args[1]); refusal.Kind == kv.Error {
			return refusal
		}
	case len(args) > 1 && kv.IsWord(args[0], "ID"):
		ids := make(map[int64]bool, len(args)-1)
		for _, a := range args[1:] {
			id, ok := kv.ParseInt(a)
			if !ok {
				return kv.ErrorReply("ERR Invalid client ID")
			}
			ids[id] = true
		}
		f = clientFilter{func(c *clients.Client) bool { return ids[c.ID] }}
	case len(args) > 0:
		return reply.Syntax
	}
	var lines []byte
	for _, c := range r.matching(f) {
		if lines = append(lines, listClient(c)...); r.client == nil && len(lines) > maxListBytes {
			break
		}
	}
	return kv.BulkReply(lines)
}

// clientKill is CLIENT KILL address, or CLIENT KILL filter value ….
func (r request) clientKill() kv.Reply {
	switch p, silent := r.everywhere(r.killHere()); {
	case silent:
		return reply.Errorf("TRYAGAIN a node did not answer, and may keep its clients; %d were closed on the others", p.Int)
	case len(r.args) > 3 || p.Kind == kv.Error:
		return p
	case p.Int == 0:
		return kv.ErrorReply("ERR No such client")
	}
	return reply.OK
}

func (r request) killHere() kv.Reply {
	var f clientFilter
	args, skipMe := r.args[2:], true
	if len(args) == 1 {
		args, skipMe = [][]byte{[]byte("ADDR"), args[0]}, false
	}
	for pair := range slices.Chunk(args, 2) {
		if len(pair) < 2 {
			return reply.Syntax
		} else if kv.IsWord(pair[0], "SKIPME") && (kv.IsWord(pair[1], "YES") || kv.IsWord(pair[1], "NO")) {
			skipMe = kv.IsWord(pair[1], "YES")
		} else if refusal := f.add(pair[0], pair[1]); refusal.Kind == kv.Error {
			return refusal
		}
	}
	killed := 0
	for _, c := range r.matching(f) {
		if c != r.client || !skipMe {
			c.IO.Interrupt()
			killed++
		}
	}
	return reply.Int(killed)
}

// clientUnblock is CLIENT UNBLOCK id [TIMEOUT | ERROR].
func (r request) clientUnblock() kv.Reply {
	p := r.unblockHere()
	if p.Int > 0 {
		return p
	}
	p, silent := r.everywhere(p)
	if silent && p.Int == 0 {
		return silentNode
	}
	return p
}

func (r request) unblockHere() kv.Reply {
	var cause error
	switch reason := strings.ToLower(string(r.args[len(r.args)-1])); {
	case len(r.args) > 4:
		return reply.BadSubcommand(r.args)
	case len(r.args) == 3 || reason == "timeout":
	case reason == "error":
		cause = clients.ErrUnblocked
	default:
		return kv.ErrorReply("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
	}
	id, ok := kv.ParseInt(r.args[2])
	if !ok {
		return reply.NotInt
	}
	other := r.config.Clients.Find(id)
	return kv.FlagReply(other != nil && other.Unblock(cause))
}

// clientFilter has tests that a client must all pass.
type clientFilter []func(*clients.Client) bool

// add reads a filter of CLIENT KILL, or returns an error.
func (f *clientFilter) add(name, arg []byte) (refusal kv.Reply) {
	var test func(*clients.Client) bool
	switch value := string(arg); strings.ToLower(string(name)) {
	case "id":
		id, _ := kv.ParseInt(arg)
		if id < 1 {
			return kv.ErrorReply("ERR client-id should be greater than 0")
		}
		test = func(c *clients.Client) bool { return c.ID == id }
	case "type":
		kind := strings.ToLower(value)
		if !slices.Contains([]string{"normal", "pubsub", "master", "replica", "slave"}, kind) {
			return reply.Errorf("ERR Unknown client type '%.*s'", reply.Quoted, arg)
		}
		test = func(c *clients.Client) bool {
			return kind == "pubsub" && c.Subscribed() || kind == "normal" && !c.Subscribed()
		}
	case "addr":
		test = func(c *clients.Client) bool { return c.IO.RemoteAddr().String() == value }
	case "laddr":
		test = func(c *clients.Client) bool { return c.IO.LocalAddr().String() == value }
	case "maxage":
		seconds, ok := kv.ParseInt(arg)
		if !ok {
			return kv.ErrorReply("ERR maxage is not an integer or out of range")
		}
		if seconds < 1 {
			return kv.ErrorReply("ERR maxage should be greater than 0")
		}
		test = func(c *clients.Client) bool { return int64(time.Since(c.Born).Seconds()) >= seconds }
	case "user":
		test = func(c *clients.Client) bool { return c.User().Name == value }
	default:
		return reply.Syntax
	}
	*f = append(*f, test)
	return kv.Reply{}
}

// matching returns this node's clients that pass a filter and are not being closed.
func (n *Node) matching(f clientFilter) []*clients.Client {
	return slices.DeleteFunc(n.config.Clients.All(), func(c *clients.Client) bool {
		return c.IO.Interrupted() || slices.ContainsFunc(f, func(test func(*clients.Client) bool) bool { return !test(c) })
	})
}
