package pubsub

import (
	"context"
	"slices"
	"sync"
	"time"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/node/messaging/gaps"
	"shardkv/node/peers/peercall"
)

// maxWitnesses is how many other nodes hear that a peer is behind.
const maxWitnesses = 3

var (
	noticeCall = peercall.New(transport.KindGapNotice, peercall.Gob[gaps.Notice](), peercall.Empty)
	// clientsCall has another node run a CLIENT command. Package introspect serves it.
	clientsCall = peercall.New(transport.KindClients, peercall.Bytes, peercall.Empty)
)

// notices is what this node has heard from publishers; see package gaps.
type notices struct {
	mu       sync.Mutex // is held until the subscribers are closed, so that no later message reaches them
	receiver gaps.Receiver
	witness  gaps.Witness
}

// notice returns the present state of the outbox. Broker.mu is held.
func (o *outbox) notice() gaps.Notice {
	return gaps.Notice{Process: o.broker.epoch, Num: o.broker.seq.Add(1), Behind: o.behind, Lost: o.lost}
}

// tell gives the peer a notice. Below the version that has notices, it has the peer close
// all its subscribers after a loss.
func (o *outbox) tell(ctx context.Context) (err error) {
	b := o.broker
	b.mu.Lock()
	n := o.notice()
	b.mu.Unlock()
	if b.net.Version() >= version.NumberedMessages {
		_, err = noticeCall.Ask(ctx, b.net, o.node, n)
	} else if n.Lost.Num != 0 {
		kill := [][]byte{[]byte("CLIENT"), []byte("KILL"), []byte("TYPE"), []byte("pubsub")}
		_, err = clientsCall.Ask(ctx, b.net, o.node, kv.AppendItem(nil, kill))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if err == nil && o.lost.Num == n.Lost.Num {
		o.lost = gaps.Loss{}
	}
	return err
}

// broadcast sends a notice to the peer and to the witnesses. The channel is closed
// once one of them has it, or else the marker is written. Broker.mu is held.
func (o *outbox) broadcast() <-chan struct{} {
	b := o.broker
	done := make(chan struct{})
	finish := sync.OnceFunc(func() { close(done) })
	if b.ctx.Err() != nil || b.net.Version() < version.NumberedMessages {
		finish()
		return done
	}
	notice := o.notice()
	b.senders.Go(func() {
		defer finish()
		ctx, cancel := context.WithTimeout(b.ctx, countTimeout)
		defer cancel()
		told := peercall.Gather(ctx, append(b.witnesses(o.node), o.node), func(ctx context.Context, node string) (peercall.None, error) {
			n := notice
			if node != o.node {
				n.To = o.node
			}
			none, err := noticeCall.Ask(ctx, b.net, node, n)
			if err == nil {
				finish()
			}
			return none, err
		})
		if len(told) == 0 {
			slowDisk := time.AfterFunc(sendTimeout, finish)
			defer slowDisk.Stop()
			b.marker.write()
		}
	})
	return done
}

// witnesses chooses some peers that keep up.
func (b *Broker) witnesses(of string) []string {
	nodes := slices.Clone(b.peers())
	b.mu.Lock()
	defer b.mu.Unlock()
	nodes = slices.DeleteFunc(nodes, func(node string) bool {
		return node == of || b.outboxes[node] != nil && b.outboxes[node].lagging
	})
	return nodes[:min(len(nodes), maxWitnesses)]
}

func (b *Broker) serveNotice(_ context.Context, from string, n gaps.Notice) (peercall.None, error) {
	if n.From == "" {
		n.From = from
	}
	b.notices.mu.Lock()
	defer b.notices.mu.Unlock()
	if n.To != "" {
		b.notices.witness.Hold(n)
	} else if lost := b.notices.receiver.Take(n); lost.Num != 0 {
		b.Disconnect(concernedBy(lost))
	}
	return peercall.None{}, nil
}

// noteBatch precedes the delivery of a publisher's messages.
func (b *Broker) noteBatch(from string, epoch uint64) {
	b.notices.mu.Lock()
	defer b.notices.mu.Unlock()
	if b.notices.receiver.Heard(from, epoch) {
		b.Disconnect(anyTopic)
	}
}

// tickNotices does this node's part as a receiver, a witness and a publisher.
func (b *Broker) tickNotices() {
	b.notices.mu.Lock()
	if b.notices.receiver.Tick() {
		b.Disconnect(anyTopic)
	}
	held := b.notices.witness.Tick()
	b.notices.mu.Unlock()

	nodes := b.recipients()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ctx.Err() != nil {
		return
	}
	for _, n := range held {
		b.senders.Go(func() { b.passOn(n) })
	}
	b.noteReturns(nodes)
	for _, o := range b.outboxes {
		if o.behind {
			o.broadcast()
		}
	}
	if b.marker.set.Load() && len(nodes) > 0 {
		b.senders.Go(b.clearMarker)
	}
}

func (b *Broker) passOn(n gaps.Notice) {
	ctx, cancel := context.WithTimeout(b.ctx, announceTimeout)
	defer cancel()
	direct := n
	direct.To = ""
	if _, err := noticeCall.Ask(ctx, b.net, n.To, direct); err != nil {
		return
	}
	b.notices.mu.Lock()
	defer b.notices.mu.Unlock()
	b.notices.witness.Passed(n)
}

func anyTopic(Kind, string) bool { return true }

// concernedBy returns a test for the topics that match a channel of a loss.
func concernedBy(lost gaps.Loss) func(k Kind, name string) bool {
	if lost.All {
		return anyTopic
	}
	channels := map[gaps.Channel]bool{}
	for _, c := range lost.Channels {
		channels[c] = true
	}
	return func(k Kind, name string) bool {
		if k != Pattern {
			return channels[gaps.Channel{Name: name, Sharded: k == ShardChannel}]
		}
		return slices.ContainsFunc(lost.Channels, func(c gaps.Channel) bool {
			return !c.Sharded && glob.Match([]byte(name), []byte(c.Name), false)
		})
	}
}

// Lose has all nodes disconnect the subscribers of messages that were owed and are never published.
// It numbers the loss itself.
func (b *Broker) Lose(lost gaps.Loss) {
	b.Disconnect(concernedBy(lost))
	nodes := b.recipients()
	var witnessed []<-chan struct{}
	b.mu.Lock()
	for _, node := range nodes {
		o := b.outboxOf(node)
		if lost.All {
			o.lost = gaps.Loss{Num: b.seq.Add(1), All: true}
		}
		for _, c := range lost.Channels {
			o.lost.Add(c, b.seq.Add(1))
		}
		o.setLagging()
		witnessed = append(witnessed, o.witnessed)
	}
	b.mu.Unlock()
	for _, done := range witnessed {
		<-done
	}
}

// Disconnect closes this node's subscribers of some topics, because they may have missed a message.
// They get no later one. It does not block, and concerned must not use the broker.
func (b *Broker) Disconnect(concerned func(k Kind, name string) bool) {
	b.index.mu.RLock()
	defer b.index.mu.RUnlock()
	for k := range kinds {
		for name, t := range b.index.topics[k] {
			if !concerned(k, name) {
				continue
			}
			for s := range t.subscribers {
				s.closeAfterGap()
			}
		}
	}
}

// Disconnected returns how many subscribers Disconnect has closed.
func (b *Broker) Disconnected() int64 { return b.disconnected.Load() }
