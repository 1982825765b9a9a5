package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"shardkv/internal/backup"
	"shardkv/internal/backup/archive"
	"shardkv/internal/backup/delta"
)

// failover sends the calls of a long-running backup to one node, and after a failure to the next.
// Any node can reach the pins of a cut.
type failover struct {
	first *client
	given []string // by --addr

	mu      sync.Mutex
	addrs   []string // those given, and then those in the last cut
	cluster string   // that --addr leads to
	current *nodeTurn
}

// nodeTurn is a period in which one node gets the calls.
type nodeTurn struct {
	client
	hung     context.Context // ends once a call has timed out, so that the others need not
	markHung context.CancelFunc
}

// postToAnyNode is postBackup for a command that must outlive its node.
func postToAnyNode(cluster string, given ...*client) delta.Post {
	f := &failover{first: given[0], cluster: cluster}
	for _, cl := range given {
		f.given = appendNew(f.given, cl.addr)
	}
	f.addrs = f.given
	f.turnTo(f.first.addr)
	return f.post
}

func (f *failover) turnTo(addr string) {
	turn := &nodeTurn{client: *f.first}
	turn.addr = addr
	turn.hung, turn.markHung = context.WithCancel(context.Background())
	f.current = turn
}

// post tries the nodes in turn until one answers. After a refusal the next call goes to
// another node too, since this one may be cut off from its cluster.
func (f *failover) post(ctx context.Context, path string, in, out any) error {
	var firstErr error
	for tried := 1; ; tried++ {
		f.mu.Lock()
		turn, nodes := f.current, len(f.addrs)
		f.mu.Unlock()
		err := turn.post(ctx, path, in, out)
		if cut, ok := out.(*backup.Cut); ok && err == nil {
			err = f.learn(turn.addr, cut)
		}
		if site, ok := out.(*backup.Site); ok && err == nil {
			err = f.learn(turn.addr, &backup.Cut{Cluster: site.Cluster, Nodes: site.Nodes})
		}
		if err == nil || nodes == 1 && turn.addr == f.first.addr || errors.Is(ctx.Err(), context.Canceled) {
			return err
		}
		f.moveOn(turn)
		if ctx.Err() != nil {
			turn.markHung()
			return err
		}
		if isRefusal(err) {
			return err
		}
		if path == backup.PathApply { // Only its caller can repeat it safely.
			return archive.Transient{Err: err, InDoubt: true}
		}
		firstErr = cmp.Or(firstErr, err)
		if tried >= nodes {
			return firstErr
		}
	}
}

func isRefusal(err error) bool {
	if transient, ok := errors.AsType[archive.Transient](err); ok {
		err = transient.Err
	}
	return errors.As(err, new(*refusal))
}

func (t *nodeTurn) post(ctx context.Context, path string, in, out any) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(t.hung, cancel)
	defer stop()
	err := t.postBackup(ctx, path, in, out)
	if err != nil && t.hung.Err() != nil {
		return archive.Transient{Err: fmt.Errorf("%s has stopped answering", t.addr)}
	}
	return err
}

// moveOn ends a node's turn, unless another call has done so.
func (f *failover) moveOn(failed *nodeTurn) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.current == failed {
		next := slices.Index(f.addrs, failed.addr) + 1
		f.turnTo(f.addrs[next%len(f.addrs)])
	}
}

// learn takes the addresses of a cut. An address that a node advertises may lead to another
// cluster from here. If --addr does, that is for the caller to refuse.
func (f *failover) learn(from string, cut *backup.Cut) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if from != f.first.addr && cut.Cluster != f.cluster {
		*cut = backup.Cut{}
		return fmt.Errorf("%s belongs to another cluster", from)
	}
	f.cluster = cut.Cluster
	f.addrs = appendNew(slices.Clone(f.given), cut.Nodes...)
	return nil
}

func appendNew(addrs []string, more ...string) []string {
	for _, addr := range more {
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}
