// Package delivery is the one loop by which writes, reads, the messages of transactions and
// walks reach a group's leader:
//
//  1. An Item is routed into a SendQueue of the group that serves its shard, as the Locator tells.
//  2. A sender takes a message from the queue, and Call finds the leader, sends the message
//     and classifies the outcome: answered, refused, or in doubt.
//  3. What has no final answer goes to Retry, which routes it again after a pause.
//  4. Whoever waits for an item gives up at its own deadline, and Explain says why.
//
// A Service runs that loop for plain requests. The router runs it for its lanes and reads,
// which have their own rules of order.
//
// A message is never sent again because it is slow. It ends early only if another node leads
// the group, or its leader has fallen silent (session.go).
package delivery

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/workers"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/peers/rpc"
	"shardkv/node/router/overload"
)

// Table is the part of router.Table that tells where shards are and who leads.
type Table interface {
	Owners
	Leader(gid shard.GID) (node, client string)
	Replicas(gid shard.GID) []string
	NotLeader(gid shard.GID, node, hint string)
	Changed() <-chan struct{}
}

// Dispatcher holds what the deliveries of a node share.
type Dispatcher struct {
	*Locator
	table    Table
	self     string
	timeout  time.Duration
	maySend  func(shard.GID) bool
	gates    *overload.Controller
	pacer    pacer
	senders  *workers.Pool[func()]
	sessions sync.Map // shard.GID -> *leaderSession

	mu     sync.Mutex
	closed bool
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// Open starts the Dispatcher of the node self, whose clients wait for timeout. maySend is optional,
// and holds back the messages to a group while it says false.
func Open(table Table, shards int, self string, timeout time.Duration, maySend func(shard.GID) bool) *Dispatcher {
	d := &Dispatcher{Locator: newLocator(table, shards), table: table, self: self, timeout: timeout, maySend: maySend, pacer: pacer{kick: make(chan struct{}, 1)}}
	d.gates = overload.New(timeout)
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.senders = workers.New(func(f func()) { f() }, d.Start, d.ctx.Done())
	d.wg.Go(d.pace)
	return d
}

// Close ends all calls, and waits for the goroutines.
func (d *Dispatcher) Close() {
	d.mu.Lock()
	d.closed = true
	d.mu.Unlock()
	d.cancel()
	d.wg.Wait()
}

// Start runs f in a goroutine that Close waits for; after Close it does not.
func (d *Dispatcher) Start(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.wg.Go(f)
	}
}

// Context returns a context that ends with Close.
func (d *Dispatcher) Context() context.Context { return d.ctx }

// Self returns the id of this node.
func (d *Dispatcher) Self() string { return d.self }

// Leaderless says whether no leader of a group is known.
func (d *Dispatcher) Leaderless(gid shard.GID) bool {
	node, _ := d.table.Leader(gid)
	return node == ""
}

// Leads says whether this node is taken for the leader of a group.
func (d *Dispatcher) Leads(gid shard.GID) bool {
	node, _ := d.table.Leader(gid)
	return node == d.self
}

// Timeout returns how long a client waits.
func (d *Dispatcher) Timeout() time.Duration { return d.timeout }

// Gates returns the gates, which learn from the latency of messages.
func (d *Dispatcher) Gates() *overload.Controller { return d.gates }

// Message describes a call.
type Message struct {
	Group  shard.GID
	Len    int       // of its requests
	Until  time.Time // if zero, the call outlasts every client that waits now
	Expiry time.Time // when the first of its clients gives up, after which it must not be executed; or zero

	Class    overload.Class
	QueuedAt time.Time // of its oldest request that is tried for the first time; or zero
}

// Failure is the outcome of a call without an answer.
type Failure struct {
	Why     Reason
	InDoubt bool // the message may have been executed, or may still be
}

// Call has send deliver a message to its group's leader, once. It returns the answers to the
// first requests, at least one, or a Failure. shardOf returns the shard of a request.
func Call[A any](d *Dispatcher, m Message, shardOf func(int) shard.ID, send func(ctx context.Context, node string) ([]A, error)) ([]A, *Failure) {
	node, _ := d.table.Leader(m.Group)
	if node == "" {
		for i := range m.Len {
			if i == 0 || shardOf(i) != shardOf(i-1) {
				d.Search(shardOf(i), m.Group)
			}
		}
		return nil, &Failure{Why: Reason{Cause: NoLeader, Group: m.Group}}
	}
	if d.maySend != nil && !d.maySend(m.Group) {
		return nil, &Failure{Why: Reason{Cause: Unreachable, Group: m.Group}}
	}
	s := d.sessionOf(m.Group, node)
	ctx := s.begin(m.Until)
	if node != d.self {
		ctx = s.expiries.with(ctx, m.Expiry)
	}
	timing := d.gates.Time(m.Group, m.Class, m.QueuedAt)
	answers, err := send(ctx, node)
	if err == nil {
		err = CheckCount(len(answers), m.Len)
	}
	timing.End(err == nil)
	s.end(err == nil)
	if err != nil {
		return nil, &Failure{Reason{Cause: s.classify(ctx, err), Group: m.Group}, !errors.Is(err, rpc.ErrRefused)}
	}
	return answers, nil
}

var (
	errCount     = errors.New("wrong number of answers")
	errAbandoned = errors.New("nobody waits for the answer")
)

// CheckCount checks that a message has answers to its first requests, at least one.
func CheckCount(answers, requests int) error {
	if answers == 0 || answers > requests {
		return errCount
	}
	return nil
}

// classify is the one place that reads the error of a call. It tells the table what the error
// says of the leader. Slowness says nothing.
func (s *leaderSession) classify(ctx context.Context, err error) Cause {
	var other *rpc.NotLeaderError
	switch {
	case errors.As(err, &other):
		s.d.table.NotLeader(s.gid, s.node, other.Leader)
		return NoLeader
	case errors.Is(err, rpc.ErrOverloaded), errors.Is(err, transport.ErrFull):
		return Overloaded
	case s.d.ctx.Err() != nil:
		return Closing
	case s.ctx.Err() != nil: // the table knows
		return Unreachable
	case ctx.Err() != nil, errors.Is(err, errAbandoned), errors.Is(err, transport.ErrExpired):
		return Late
	}
	s.d.table.NotLeader(s.gid, s.node, "")
	return Unreachable
}

// Explain returns what to tell a client whose time is up, given the last refusal of its
// request. If the group's leader is known and has been answering others, it is overloaded,
// whatever kept the request from it at first. So is one that answers only polls, for longer than
// a frozen one would seem to.
func (d *Dispatcher) Explain(why Reason, s shard.ID) Reason {
	notReached := why.Cause == Late || why.Cause == NoLeader || why.Cause == Unreachable
	owner := d.Owner(s)
	if (notReached || why.Cause == NotOwned) && d.searches(s) && d.Leaderless(owner) {
		return Reason{NoLeader, owner, s} // The other groups were only asked whether they still serve it.
	}
	if !notReached {
		return why
	}
	gid := d.Serving(s)
	node, _ := d.table.Leader(gid)
	session := d.session(gid)
	if session == nil || session.node != node {
		return why
	}
	alive := why.Cause == Late && d.timeout > 2*SilentAfter && slices.Contains(d.table.Replicas(gid), node)
	if alive || session.answeredWithin(d.timeout/2) {
		return Reason{Overloaded, gid, s}
	}
	return why
}
