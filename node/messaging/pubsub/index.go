package pubsub

import (
	"sync"

	"shardkv/internal/base/glob"
)

// Kind is a namespace of subscriptions. Its numbers are sent to other nodes.
type Kind uint8

// The kinds, as SUBSCRIBE, PSUBSCRIBE and SSUBSCRIBE create them.
const (
	Channel Kind = iota
	Pattern
	ShardChannel
	kinds
)

// index holds the subscriptions of this node.
type index struct {
	mu     sync.RWMutex
	topics [kinds]map[string]*topic

	onTopic func(k Kind, name string, change int) // optional
}

type topic struct {
	name        []byte
	subscribers map[*Subscriber]bool
}

// add reports whether s is the topic's first subscriber.
func (x *index) add(k Kind, name string, s *Subscriber) (first bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.topics[k] == nil {
		x.topics[k] = map[string]*topic{}
	}
	if first = x.topics[k][name] == nil; first {
		x.topics[k][name] = &topic{[]byte(name), map[*Subscriber]bool{}}
		x.report(k, name, 1)
	}
	x.topics[k][name].subscribers[s] = true
	return first
}

func (x *index) remove(k Kind, name string, s *Subscriber) {
	x.mu.Lock()
	defer x.mu.Unlock()
	t := x.topics[k][name]
	if delete(t.subscribers, s); len(t.subscribers) == 0 {
		delete(x.topics[k], name)
		x.report(k, name, -1)
	}
}

func (x *index) report(k Kind, name string, change int) {
	if x.onTopic != nil {
		x.onTopic(k, name, change)
	}
}

// deliver hands a message to the matching subscriptions and counts them.
func (x *index) deliver(m *Message) (receivers int) {
	if len(m.Payload) >= sharedBytes {
		m.holders = &holders{count: map[*Subscriber]int{}}
	}
	x.mu.RLock()
	defer x.mu.RUnlock()
	if t := x.topics[m.Kind][string(m.Channel)]; t != nil {
		receivers = t.deliver(Delivery{Message: m, Via: m.Kind})
	}
	if m.Kind == ShardChannel {
		return receivers
	}
	for pattern, t := range x.topics[Pattern] {
		if glob.Match(t.name, m.Channel, false) {
			receivers += t.deliver(Delivery{m, Pattern, pattern})
		}
	}
	return receivers
}

func (t *topic) deliver(d Delivery) int {
	if !d.DryRun {
		for s := range t.subscribers {
			s.put(d)
		}
	}
	return len(t.subscribers)
}

// each calls fn for the topics that a query selects.
func (x *index) each(q Query, fn func(name string, subscribers int)) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if len(q.Names) > 0 {
		for _, name := range q.Names {
			if t := x.topics[q.Kind][name]; t != nil {
				fn(name, len(t.subscribers))
			}
		}
		return
	}
	pattern := []byte(q.Pattern)
	for name, t := range x.topics[q.Kind] {
		if q.Pattern == "*" || glob.Match(pattern, t.name, false) {
			fn(name, len(t.subscribers))
		}
	}
}
