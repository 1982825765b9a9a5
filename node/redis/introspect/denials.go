package introspect

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/transport"
	"shardkv/node/access/acl"
	"shardkv/node/peers/peercall"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/reply"
)

const (
	maxDenials = 128 // of one node, as in Redis
	// denialGrouping is how long an entry of the log counts repetitions.
	denialGrouping = time.Minute
	denialsTimeout = 2 * time.Second
)

// denialsCall returns a node's log of denials, and with true empties it.
var denialsCall = peercall.New(transport.KindDenials, peercall.Gob[bool](), peercall.Gob[[]loggedDenial]())

// loggedDenial is an entry of ACL LOG.
type loggedDenial struct {
	acl.Denial
	Context, Client  string
	Count, ID        int64
	Created, Updated time.Time
}

type denialLog struct {
	mu      sync.Mutex
	entries []loggedDenial // the newest last
	nextID  int64
}

func (l *denialLog) add(e loggedDenial) {
	l.mu.Lock()
	defer l.mu.Unlock()
	i := slices.IndexFunc(l.entries, func(old loggedDenial) bool {
		return old.Denial == e.Denial && old.Context == e.Context && e.Updated.Sub(old.Created) < denialGrouping
	})
	if i >= 0 {
		old := l.entries[i]
		e.Count += old.Count
		e.ID = old.ID
		e.Created = old.Created
		l.entries = slices.Delete(l.entries, i, i+1)
	} else {
		e.ID = l.nextID
		l.nextID++
	}
	if len(l.entries) == maxDenials {
		l.entries = slices.Delete(l.entries, 0, 1)
	}
	l.entries = append(l.entries, e)
}

func (l *denialLog) take(reset bool) []loggedDenial {
	l.mu.Lock()
	defer l.mu.Unlock()
	if reset {
		l.entries = nil
	}
	return slices.Clone(l.entries)
}

// LogDenial adds an error to ACL LOG if it is an *acl.Denial. where is toplevel, multi or lua.
func (n *Node) LogDenial(c *clients.Client, where string, err error) {
	denial, denied := errors.AsType[*acl.Denial](err)
	if !denied {
		return
	}
	now := n.config.Now()
	n.denials.add(loggedDenial{Denial: *denial, Context: where, Client: describeClient(c), Count: 1, Created: now, Updated: now})
}

func (n *Node) serveDenials(_ context.Context, _ string, reset bool) ([]loggedDenial, error) {
	return n.denials.take(reset), nil
}

// allDenials returns the entries of all nodes that answer, the newest first.
func (n *Node) allDenials(reset bool) (all []loggedDenial, silent bool) {
	all = n.denials.take(reset)
	if n.config.Network != nil {
		ctx, cancel := context.WithTimeout(context.Background(), denialsTimeout)
		defer cancel()
		answers := denialsCall.AskAll(ctx, n.config.Network, n.config.Peers(), reset)
		silent = missesNode(n, answers)
		for _, entries := range answers {
			all = append(all, entries...)
		}
	}
	slices.SortFunc(all, func(a, b loggedDenial) int { return cmp.Or(b.Updated.Compare(a.Updated), cmp.Compare(b.ID, a.ID)) })
	return all, silent
}

// aclLog is ACL LOG [count | RESET].
func (r request) aclLog() kv.Reply {
	count, ok := int64(10), true
	if len(r.args) > 2 {
		count, ok = kv.ParseInt(r.args[2])
	}
	switch {
	case len(r.args) > 3:
		return reply.BadSubcommand(r.args)
	case !ok && kv.IsWord(r.args[2], "RESET"):
		if _, silent := r.allDenials(true); silent {
			return silentNode
		}
		return reply.OK
	case !ok:
		return reply.NotInt
	}
	entries, _ := r.allDenials(false)
	now, text := r.config.Now(), reply.Text
	return reply.List(entries[:min(max(count, 0), int64(len(entries)))], func(e loggedDenial) kv.Reply {
		age := max(0, now.Sub(e.Updated)).Truncate(time.Millisecond).Seconds()
		return reply.Map(
			text("count"), reply.Int(e.Count), text("reason"), text(string(e.Reason)), text("context"), text(e.Context),
			text("object"), text(e.Object), text("username"), text(e.User),
			text("age-seconds"), kv.Reply{Kind: kv.Double, Data: strconv.AppendFloat(nil, age, 'f', -1, 64)},
			text("client-info"), text(e.Client), text("entry-id"), reply.Int(e.ID),
			text("timestamp-created"), reply.Int(e.Created.UnixMilli()), text("timestamp-last-updated"), reply.Int(e.Updated.UnixMilli()),
		)
	})
}
