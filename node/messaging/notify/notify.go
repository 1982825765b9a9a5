// Package notify publishes keyspace notifications to the subscribers of one node.
//
// It asks the change stream only for the events that both notify-keyspace-events and a
// subscription of this node select, so a node without such subscribers does nothing.
// Every node reads the stream itself, and no notification goes to another node.
package notify

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/ctrler/placement"
	"shardkv/internal/base/wake"
	"shardkv/internal/changes"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/transport"
	"shardkv/node/messaging/changefeed"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/peers/peercall"
)

const (
	setTimeout  = 3 * time.Second // for the ctrler to store the setting
	tellTimeout = 2 * time.Second // for a node to apply it
	// recheck is how often a node looks at its copy of the registry, in case it was not told.
	recheck = time.Second
)

// Ctrler stores the setting.
type Ctrler interface {
	Configure(ctx context.Context, c settings.Change) (settings.Settings, error)
	// Settings returns them as this node knows them. Until ctx ends, it waits for a number of changes.
	Settings(ctx context.Context, atLeast uint64) settings.Settings
}

// configuredCall tells a node the number of a change of the settings.
var configuredCall = peercall.New(transport.KindConfigured, peercall.Uvarint, peercall.Empty)

// Config is what a Service works with.
type Config struct {
	Ctrler  Ctrler
	Broker  *pubsub.Broker
	Network peercall.Network
	Peers   func() []string // the ids of the other live nodes
	Feed    *changefeed.Feed
	Joined  func() bool // whether the node has joined its cluster
}

// Service is one node's part of keyspace notifications.
type Service struct {
	config  Config
	names   *channelNames
	stream  *changefeed.Subscription
	routes  atomic.Pointer[routes]
	newKeys atomic.Bool
	woken   chan struct{} // capacity 1

	updating sync.Mutex
	mu       sync.Mutex // is taken under the broker's lock, so nothing is called under it
	audience audience
}

// New returns a service that answers other nodes. The broker must have no subscriber yet.
func New(c Config) *Service {
	s := &Service{config: c, names: newChannelNames(), woken: make(chan struct{}, 1)}
	s.routes.Store(new(routes))
	s.stream = c.Feed.Listen(s)
	c.Broker.OnTopic(s.countTopic)
	configuredCall.Handle(c.Network, s.serveConfigured)
	return s
}

// Run follows the setting and the subscriptions until ctx ends.
func (s *Service) Run(ctx context.Context) {
	for {
		s.update(ctx)
		select {
		case <-ctx.Done():
			return
		case <-s.woken:
		case <-time.After(recheck):
		}
	}
}

func (s *Service) countTopic(k pubsub.Kind, name string, change int) {
	if concernsKeys(k, name) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.audience.count(s.names, k, name, change)
		wake.Poke(s.woken)
	}
}

// update selects the events that are wanted now.
func (s *Service) update(ctx context.Context) {
	s.updating.Lock()
	defer s.updating.Unlock()
	s.mu.Lock()
	audience := s.audience
	s.mu.Unlock()
	flags := s.Flags(ctx)
	s.newKeys.Store(flags.selects(keyspace|keyevent, kv.EventNew))
	if next := audience.routes(flags); next != *s.routes.Load() {
		var filter changes.Filter
		for code, kinds := range next {
			if kinds != 0 {
				filter.AddEvent(uint8(code))
			}
		}
		s.routes.Store(&next)
		s.stream.Select(filter)
	}
}

// NewKeys says whether this node's replicas are to emit kv.EventNew.
func (s *Service) NewKeys() bool { return s.newKeys.Load() }

// settle returns once the subscribers of this node get the events of all later writes.
func (s *Service) settle(ctx context.Context) {
	if s.update(ctx); *s.routes.Load() != (routes{}) {
		s.stream.Wait(ctx)
	}
}

// Subscribed returns once new subscriptions get the events of all later writes. It may wait
// a few seconds for a group that does not answer.
func (s *Service) Subscribed(ctx context.Context, k pubsub.Kind, names []string) {
	if slices.ContainsFunc(names, func(name string) bool { return concernsKeys(k, name) }) {
		s.settle(ctx)
	}
}

// Flags returns the setting as this node knows it.
func (s *Service) Flags(ctx context.Context) Flags {
	f, _ := ParseFlags(s.config.Ctrler.Settings(ctx, 0).Events) // Set has written it
	return f
}

// Set changes the setting for the cluster, and returns once the nodes that answer apply it.
func (s *Service) Set(ctx context.Context, f Flags) error {
	if !s.config.Joined() {
		return errors.New("this node has not joined its cluster yet: see shardkv status")
	}
	storing, cancel := context.WithTimeout(ctx, setTimeout)
	defer cancel()
	now, err := s.config.Ctrler.Configure(storing, settings.Change{Events: f.String()})
	if _, refused := errors.AsType[*placement.Refusal](err); refused {
		return err
	} else if err != nil {
		return errUnconfirmed
	}
	telling, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	var calls sync.WaitGroup
	// A node that fails finds the change in the registry.
	calls.Go(func() { configuredCall.AskAll(telling, s.config.Network, s.config.Peers(), now.Num) })
	s.apply(telling, now.Num)
	calls.Wait()
	return nil
}

var errUnconfirmed = errors.New("the ctrler did not confirm the change, which may still take effect: see shardkv status, and send it again")

func (s *Service) serveConfigured(ctx context.Context, _ string, num uint64) (peercall.None, error) {
	ctx, cancel := context.WithTimeout(ctx, tellTimeout)
	defer cancel()
	s.apply(ctx, num)
	return peercall.None{}, nil
}

// apply waits until a change of the settings is in force here.
func (s *Service) apply(ctx context.Context, num uint64) {
	s.config.Ctrler.Settings(ctx, num)
	s.settle(ctx)
}

// Changes implements changefeed.Listener.
func (s *Service) Changes(records []changes.Record) {
	routes := s.routes.Load()
	for i := range records {
		r := &records[i]
		if r.Kind != changes.Event || r.DB == kv.FunctionDB || r.Event >= eventCodes || routes[r.Event] == 0 {
			continue
		}
		names := s.names.of(kv.DBNumber(r.DB))
		prefix := names.keyspace
		channel := slices.Concat(prefix, r.Key)
		key := channel[len(prefix):]
		if routes[r.Event]&keyspace != 0 {
			s.config.Broker.Notify(key, channel, s.names.event[r.Event])
		}
		if routes[r.Event]&keyevent != 0 {
			s.config.Broker.Notify(key, names.keyevent[r.Event], key)
		}
	}
}

// Gap implements changefeed.Listener. Pub/sub has no way to tell a subscriber of a loss, but to disconnect it.
func (s *Service) Gap() {
	var selected Flags
	for _, kinds := range s.routes.Load() {
		selected |= kinds
	}
	s.config.Broker.Disconnect(func(k pubsub.Kind, name string) bool {
		return selected&keyspace != 0 && mayBegin(k, name, keyspaceStem) || selected&keyevent != 0 && mayBegin(k, name, keyeventStem)
	})
}

// Late implements changefeed.Listener. Subscribers can wait.
func (*Service) Late() {}
