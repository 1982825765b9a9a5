package execute

import (
	"fmt"
	"sync"

	"shardkv/internal/kv"
	"shardkv/node/access/acl"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/introspect"
	"shardkv/node/redis/reply"
	"shardkv/node/redis/tracking"
)

// subscriptionKinds has the prefix of each kind's commands and pushes, and its limits.
var subscriptionKinds = [...]struct {
	prefix, noun  string
	bytes, number int // of a name; of one connection's subscriptions
}{
	pubsub.Channel:      {"", "channel", kv.MaxKey, 1_000_000},
	pubsub.Pattern:      {"p", "pattern", MaxPattern, 10_000},
	pubsub.ShardChannel: {"s", "channel", kv.MaxKey, 1_000_000},
}

// pushes delivers a connection's messages and invalidations. Other goroutines write them
// while its own waits for commands.
type pushes struct {
	node    *introspect.Node
	broker  *pubsub.Broker
	client  *clients.Client
	tracker *tracking.Client

	subscriber *pubsub.Subscriber // nil before the first subscription
	writing    sync.Mutex         // guards the connection's writer
	quit, done chan struct{}
	others     sync.WaitGroup // further writers, which must end by themselves
}

// start returns the connection's subscriber. Pushes are paused, as during any command.
func (p *pushes) start() *pubsub.Subscriber {
	if p.subscriber == nil {
		p.subscriber = p.broker.NewSubscriber(p)
		p.quit, p.done = make(chan struct{}), make(chan struct{})
		p.client.Subscriber.Store(p.subscriber)
		go p.run()
	}
	return p.subscriber
}

// Backlog implements pubsub.Conn.
func (p *pushes) Backlog() int64 { return p.client.IO.Backlog() }

// CutOff implements pubsub.Conn.
func (p *pushes) CutOff() { p.client.IO.CutOff() }

// Interrupt implements pubsub.Conn.
func (p *pushes) Interrupt() { p.client.IO.Interrupt() }

func (p *pushes) run() {
	defer close(p.done)
	leaving := p.node.Leaving()
	for {
		select {
		case <-p.quit:
			return
		case <-leaving:
			leaving = nil
			p.endShardSubscriptions()
		case <-p.subscriber.Ready():
		}
		p.deliver()
	}
}

// deliver sends what waits, once no command is running.
func (p *pushes) deliver() {
	p.pause()
	if p.client.IO.Flush() != nil {
		p.client.IO.Abort()
	}
	p.resume()
}

// pause takes the writer and writes the messages so far, which precede any reply.
func (p *pushes) pause() {
	p.writing.Lock()
	p.writeInvalidations()
	if p.subscriber != nil {
		p.subscriber.Drain(p.write)
	}
}

func (p *pushes) resume() { p.writing.Unlock() }

// stop ends the tracking and the subscriptions for good. Pushes must not be paused.
func (p *pushes) stop() {
	p.writing.Lock()
	p.tracker.Close()
	p.writing.Unlock()
	p.others.Wait()
	if p.subscriber != nil {
		close(p.quit)
		<-p.done // first, since that goroutine may end subscriptions too
		p.subscriber.UnsubscribeAll()
		p.subscriber.Drain(func(pubsub.Delivery) {})
		p.client.Subscriber.Store(nil)
	}
}

// unsubscribeAll ends the subscriptions without confirmations, for RESET and QUIT.
func (p *pushes) unsubscribeAll() {
	if p.subscriber != nil {
		p.subscriber.UnsubscribeAll()
		p.subscriber.Drain(p.write)
	}
}

func (p *pushes) write(d pubsub.Delivery) {
	if d.To != nil && !d.To(p.client.IP()) {
		return
	}
	user := p.client.User()
	if !mayReceive(user, d) { // AUTH has changed the user, or a reload has overtaken the subscription.
		p.client.IO.Interrupt()
		return
	}
	if d.Key != nil && !user.CanRead(d.Key) {
		return
	}
	w := p.client.IO.Writer
	if d.Via == pubsub.Pattern {
		w.Push(4)
		w.BulkString("pmessage")
		w.BulkString(d.Pattern)
	} else {
		w.Push(3)
		w.BulkString(subscriptionKinds[d.Via].prefix + "message")
	}
	w.Bulk(d.Channel)
	if d.Shared() {
		p.client.IO.WriteShared(d.Payload)
	} else {
		w.Bulk(d.Payload)
	}
}

func mayReceive(u *acl.User, d pubsub.Delivery) bool {
	if d.Via == pubsub.Pattern {
		return u.CanSubscribePattern(d.Pattern)
	}
	return u.CanSubscribe(d.Channel)
}

// confirmEach changes a subscription for each name, of which there is at least one. It writes
// the confirmations but the last, which is the command's reply.
func (p *pushes) confirmEach(k pubsub.Kind, verb string, names []string, change func(name string)) (last kv.Reply) {
	for i, name := range names {
		if i > 0 {
			p.client.IO.Reply(last)
		}
		change(name)
		last = p.confirmation(k, verb, reply.Text(name))
	}
	return last
}

func (p *pushes) confirmation(k pubsub.Kind, verb string, name kv.Reply) kv.Reply {
	count := p.client.Subscriptions(pubsub.Channel, pubsub.Pattern)
	if k == pubsub.ShardChannel {
		count = p.client.Subscriptions(k)
	}
	return kv.Reply{Kind: kv.Push, Items: []kv.Reply{reply.Text(subscriptionKinds[k].prefix + verb), name, reply.Int(count)}}
}

// pushOnly says that a client cannot tell a reply from a message.
func pushOnly(c *clients.Client) bool { return c.Subscribed() && c.Protocol() == 2 }

// checkNames refuses a channel or pattern that is too long.
func checkNames(k pubsub.Kind, names ...[]byte) error {
	for _, name := range names {
		if kind := subscriptionKinds[k]; len(name) > kind.bytes {
			return fmt.Errorf("ERR a %s may have %d bytes: use a shorter one", kind.noun, kind.bytes)
		}
	}
	return nil
}

func subscribe(k pubsub.Kind) handler {
	return func(c *conn, args [][]byte) kv.Reply {
		if err := checkNames(k, args[1:]...); err != nil {
			return reply.Error(err)
		}
		if kind := subscriptionKinds[k]; c.client.Subscriptions(k)+len(args[1:]) > kind.number {
			return reply.Errorf("ERR a connection may subscribe to %d %ss: unsubscribe from some", kind.number, kind.noun)
		}
		s, names := c.pushes.start(), stringsOf(args[1:])
		if err := s.Reserve(k, names); err != nil {
			return reply.Error(err)
		}
		last := c.pushes.confirmEach(k, "subscribe", names, func(name string) { s.Subscribe(k, name) })
		if n := c.config.Notifications; n != nil {
			n.Subscribed(c.session.ctx, k, names)
		}
		return last
	}
}

func unsubscribe(k pubsub.Kind) handler {
	return func(c *conn, args [][]byte) kv.Reply {
		s, names := c.pushes.start(), stringsOf(args[1:])
		if len(names) == 0 {
			names = s.Names(k)
		}
		if len(names) == 0 {
			return c.pushes.confirmation(k, "unsubscribe", kv.Reply{})
		}
		return c.pushes.confirmEach(k, "unsubscribe", names, func(name string) {
			s.Unsubscribe(k, name)
			s.Drain(c.pushes.write) // none may follow the confirmation
		})
	}
}

func stringsOf(args [][]byte) (all []string) {
	for _, arg := range args {
		all = append(all, string(arg))
	}
	return all
}
