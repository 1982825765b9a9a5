package pubsub

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/node/local/budget"
	"shardkv/node/messaging/gaps"
	"shardkv/node/messaging/interest"
	"shardkv/node/messaging/presence"
	"shardkv/node/peers/peercall"
)

// countTimeout is how long a publisher waits for a peer that is not yet lagging.
const countTimeout = 250 * time.Millisecond

// slowestPeer is the rate, in bytes a second, at which what is queued lengthens that wait.
const slowestPeer = 8 << 20

var (
	publishCall  = peercall.New(transport.KindPublish, peercall.Bytes, peercall.Bytes)
	partCall     = peercall.New(transport.KindPublishPart, peercall.Bytes, peercall.Bytes)
	queryCall    = peercall.New(transport.KindChannels, peercall.Wire(appendQuery, readQuery), peercall.Bytes)
	announceCall = peercall.New(transport.KindAnnounce, peercall.Empty, peercall.Bool)
	leaseCall    = peercall.New(transport.KindLease, peercall.Empty, peercall.Bytes)
	signOffCall  = peercall.New(transport.KindSignOff, peercall.Empty, peercall.Empty)
	expectedCall = peercall.New(transport.KindExpectedNodes, peercall.Empty, peercall.JSON[[]string]())
	revokeCall   = peercall.New(transport.KindRevoke, peercall.Empty, peercall.Empty)
)

// Network carries calls between nodes. *transport.Transport implements it.
type Network interface {
	peercall.Network
	Version() version.Cluster
}

// Broker is one node's part of pub/sub.
type Broker struct {
	net       Network
	peers     func() []string
	index     index
	epoch     uint64        // tells this process from earlier ones of the node
	seq       atomic.Uint64 // of the last batch, notice or loss for any peer
	sources   sync.Map      // of *source, by node id
	dropped   atomic.Int64
	backlog   *budget.Lease // of what is queued for lagging peers
	arriving  *budget.Lease // of the messages whose parts are arriving
	room      int64         // bytes that those may take together
	announced sync.Once
	started   time.Time
	leases    leases
	grants    grants
	roster    roster

	notices      notices
	marker       marker
	disconnected atomic.Int64

	ctx     context.Context
	cancel  context.CancelFunc
	senders sync.WaitGroup

	mu       sync.Mutex
	outboxes map[string]*outbox // by node id; each has a sender
	// publications counts the calls of Publish, and offered has that count as of the last
	// one that included each node. A node that has a lower count was left out as dead or unknown.
	publications uint64
	offered      map[string]uint64
}

// NewLocal returns a broker without peers.
func NewLocal() *Broker {
	b := &Broker{peers: func() []string { return nil }, epoch: rand.Uint64(), started: time.Now(), room: maxPayload, outboxes: map[string]*outbox{}}
	b.offered = map[string]uint64{}
	b.roster = roster{view: b.peersAsView, core: presence.New()}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// New returns a broker that answers other nodes. peers lists the ids of the other live nodes.
// The backlogs of lagging peers and the parts of large messages draw from memory, which may be nil.
func New(net Network, peers func() []string, memory *budget.Pool) *Broker {
	b := NewLocal()
	b.net, b.peers, b.backlog = net, peers, memory.Lease(nil)
	if memory != nil {
		b.arriving = memory.Lease(nil)
		b.room = roomIn(memory.Stats().Limit)
	}
	b.grants.core = interest.Restarted(b.now())
	leaseCall.Handle(net, b.serveLease)
	revokeCall.Handle(net, b.serveRevoke)
	publishCall.Handle(net, b.servePublish)
	partCall.Handle(net, b.servePart)
	signOffCall.Handle(net, b.serveSignOff)
	expectedCall.Handle(net, b.serveExpected)
	queryCall.Handle(net, b.serveQuery)
	announceCall.Handle(net, b.serveAnnounce)
	noticeCall.Handle(net, b.serveNotice)
	return b
}

// Close drops what is unsent and waits for the senders. No Publish or Subscribe may run or follow.
func (b *Broker) Close() {
	b.mu.Lock() // Watch starts no sender after this.
	b.cancel()
	b.mu.Unlock()
	b.senders.Wait()
}

// Dropped returns how many messages were given up, counted once for each peer.
func (b *Broker) Dropped() int64 { return b.dropped.Load() }

// publication is one call of Publish. Broker.mu guards it.
type publication struct {
	receivers []int           // by message
	awaited   map[*outbox]int // how many counts each owes
	queued    int64           // bytes in the fullest of those outboxes, when it was added
	done      chan struct{}   // closed when awaited becomes empty
	// witnessed has outbox.witnessed of each peer that is not awaited, although it lacks a message.
	witnessed []<-chan struct{}
}

func (p *publication) release(o *outbox) {
	if _, ok := p.awaited[o]; !ok {
		return
	}
	if delete(p.awaited, o); len(p.awaited) == 0 {
		close(p.done)
	}
}

// Publish sends messages in order and returns the number of receivers of each. Those at
// lagging peers are not counted.
func (b *Broker) Publish(messages ...Message) []int {
	p := &publication{receivers: make([]int, len(messages)), awaited: map[*outbox]int{}, done: make(chan struct{})}
	items := make([]item, len(messages))
	for i := range messages {
		items[i] = item{Message: messages[i].clone(), publication: p, position: i}
		p.receivers[i] = b.index.deliver(items[i].Message)
	}
	if len(items) > 0 && b.enqueue(p, items) {
		b.awaitCounts(p)
	}
	for _, witnessed := range p.witnessed {
		<-witnessed
	}
	return p.receivers
}

// awaitCounts returns once no outbox is awaited.
func (b *Broker) awaitCounts(p *publication) {
	select {
	case <-p.done:
	case <-time.After(countTimeout + time.Duration(p.queued)*time.Second/slowestPeer):
		b.mu.Lock()
		defer b.mu.Unlock()
		for o := range p.awaited {
			o.setLagging()
		}
	}
}

// PublishHere sends a message to this node's subscribers alone. It does not block.
func (b *Broker) PublishHere(m Message) { b.index.deliver(m.clone()) }

// Notify is PublishHere for a notification about a key, which is not nil. It keeps the slices.
func (b *Broker) Notify(key, channel, payload []byte) {
	b.index.deliver(&Message{Channel: channel, Payload: payload, Key: key})
}

// OnTopic has f told when a channel or pattern gets its first subscriber at this node (+1), and
// loses its last (-1). It is called before the first subscription. f must not use the broker.
func (b *Broker) OnTopic(f func(k Kind, name string, change int)) { b.index.onTopic = f }

// recipients returns the other nodes that may have subscribers. Those include one that has only lately fallen silent.
func (b *Broker) recipients() []string {
	live := b.peers()
	b.roster.mu.Lock()
	nodes, _ := b.roster.core.Expected()
	b.roster.mu.Unlock()
	nodes = append(nodes, live...)
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// enqueue hands each peer's outbox the items that it may want, and reports whether any is awaited.
func (b *Broker) enqueue(p *publication, items []item) bool {
	peers := b.recipients()
	if len(peers) > 0 {
		b.keepLeases()
	}
	wanted := make([][]item, len(peers))
	for i, node := range peers {
		wanted[i] = b.wanted(node, items)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.noteReturns(peers)
	b.publications++
	for i, node := range peers {
		b.offered[node] = b.publications
		if len(wanted[i]) == 0 {
			continue
		}
		o := b.outboxOf(node)
		o.add(wanted[i])
		if o.lagging {
			p.witnessed = append(p.witnessed, o.witnessed)
		} else {
			p.awaited[o] = len(wanted[i])
			p.queued = max(p.queued, o.bytes)
		}
	}
	return len(p.awaited) > 0
}

// noteReturns has those of some nodes told that were left out of a publication. Broker.mu is held.
func (b *Broker) noteReturns(nodes []string) {
	for _, node := range nodes {
		if b.offered[node] != b.publications {
			b.offered[node] = b.publications
			o := b.outboxOf(node)
			o.lost = gaps.Loss{Num: b.seq.Add(1), All: true}
			o.setLagging()
		}
	}
}

// outboxOf starts an outbox if the node has none. Broker.mu is held.
func (b *Broker) outboxOf(node string) *outbox {
	o := b.outboxes[node]
	if o == nil {
		o = &outbox{broker: b, node: node}
		b.outboxes[node] = o
		b.senders.Go(o.run)
	}
	return o
}

// source is the last batch from a peer.
type source struct {
	mu         sync.Mutex
	epoch, seq uint64
	partial    *partial // nil unless a message is arriving in parts
}

func (b *Broker) sourceOf(node string) *source {
	entry, _ := b.sources.LoadOrStore(node, new(source))
	return entry.(*source)
}

// servePublish delivers a batch and answers with a count for each message. A repeated or
// overtaken batch gets an empty answer.
func (b *Broker) servePublish(_ context.Context, from string, req []byte) (counts []byte, err error) {
	r := wire.NewReader(req)
	epoch, seq := r.Uvarint(), r.Uvarint()
	var messages []*Message
	for r.Err() == nil && r.Len() > 0 {
		messages = append(messages, readMessage(r))
	}
	if err := r.Close(); err != nil {
		return nil, err
	}
	s := b.sourceOf(from)
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch == s.epoch && seq <= s.seq {
		return nil, nil
	}
	s.epoch, s.seq = epoch, seq
	b.noteBatch(from, epoch)
	for _, m := range messages {
		counts = wire.AppendUvarints(counts, uint64(b.index.deliver(m)))
	}
	return counts, nil
}
