// Package events keeps a bounded history of what has happened in the cluster.
//
// The node where something happens records it and sends it to all others, and each saves the
// whole history in a file. A node that has missed events gets them when it starts, and when
// somebody asks it. The history does not go through Raft, because it matters most while a
// majority is missing. No command's correctness depends on it.
package events

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/wake"
	"shardkv/internal/diag"
	"shardkv/internal/transport"
	"shardkv/node/access/acl"
	"shardkv/node/access/rights"
	"shardkv/node/peers/peercall"
)

const (
	maxText          = 300 // bytes
	repetitionWindow = time.Minute
	// pause lies between two rounds of sending and saving, so that a flood of events costs little.
	pause       = time.Second
	callTimeout = time.Second
	// lastCallTimeout is short, since the node is waiting to end.
	lastCallTimeout = 300 * time.Millisecond
)

// exchange brings a node new events, or asks for those that it has.
type exchange struct {
	Events []diag.Event
	Fetch  bool
	Since  time.Time
}

var (
	listCodec    = peercall.Gob[[]diag.Event]() // also the format of the file
	exchangeCall = peercall.New(transport.KindEvents, peercall.Gob[exchange](), listCodec)
)

// Config connects a Service to its node.
type Config struct {
	Net   peercall.Network
	Peers func() []string // the ids of the other live nodes
	File  string
	Log   *slog.Logger
}

// Service is one node's copy of the history.
type Service struct {
	name    string // of this node
	cfg     Config
	history history
	unsent  atomic.Pointer[time.Time] // no own event before this time is unsent; nil if none is
	unsaved atomic.Bool
	wake    chan struct{}
}

// New returns a service that can record events. Open connects it.
func New(name string) *Service {
	return &Service{name: name, wake: make(chan struct{}, 1)}
}

// Open loads the saved history and has the service answer the other nodes.
func (s *Service) Open(cfg Config) {
	s.cfg = cfg
	var saved []diag.Event
	data, err := durable.ReadSealed(cfg.File)
	if err == nil {
		saved, err = listCodec.Decode(data)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Log.Warn("the saved events cannot be read; those of the other nodes replace them", "reason", err)
	}
	s.history.merge(saved...)
	exchangeCall.Handle(cfg.Net, s.serve)
}

// Record adds an event that happens now. It does not wait.
func (s *Service) Record(e diag.Event) {
	e.Time = time.Now().UTC()
	e.Node = s.name
	if cut := diag.Cut(e.Text, maxText); cut != e.Text {
		e.Text = cut + "…"
	}
	e.Text = strings.ToValidUTF8(e.Text, "\uFFFD")
	if e.Kind == diag.Admin { // A program may repeat one without end, and would push out all others.
		last := s.history.newest(diag.Admin, func(old diag.Event) bool { return old.Node == s.name && !old.Time.After(e.Time) })
		if last.Text == e.Text && e.Time.Sub(last.Time) < repetitionWindow {
			return
		}
	}
	if host := cmp.Or(e.Up, e.Down); host != "" { // It must replace news from a clock that was ahead.
		if last := s.history.lastSeen(host); !last.Time.Before(e.Time) {
			e.Time = last.Time.Add(time.Nanosecond)
		}
	}
	s.history.merge(e)
	s.markUnsent(e.Time)
	s.markUnsaved()
}

func (s *Service) markUnsent(t time.Time) {
	for {
		old := s.unsent.Load()
		if old != nil && !old.After(t) || s.unsent.CompareAndSwap(old, &t) {
			return
		}
	}
}

func (s *Service) markUnsaved() {
	s.unsaved.Store(true)
	wake.Poke(s.wake)
}

func (s *Service) serve(_ context.Context, _ string, req exchange) ([]diag.Event, error) {
	if s.history.merge(req.Events...) {
		s.markUnsaved()
	}
	if !req.Fetch {
		return nil, nil
	}
	return s.history.since(req.Since), nil
}

// Events returns the events since a time, oldest first. What other users did is shown only to
// one who may read their commands in the slow log.
func (s *Service) Events(ctx context.Context, u *acl.User, since time.Time) diag.List[diag.Event] {
	s.fetch(ctx, since)
	list := diag.List[diag.Event]{Items: []diag.Event{}, OwnOnly: !rights.SeesOthersCommands(u)}
	for _, e := range s.history.since(since) {
		if !list.OwnOnly || e.User == "" || e.User == u.Name {
			list.Items = append(list.Items, e)
		}
	}
	return list
}

// fetch merges the histories of the other nodes, and says whether any has answered.
func (s *Service) fetch(ctx context.Context, since time.Time) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answers := exchangeCall.AskAll(ctx, s.cfg.Net, s.cfg.Peers(), exchange{Fetch: true, Since: since})
	for _, events := range answers {
		if s.history.merge(events...) {
			s.markUnsaved()
		}
	}
	return len(answers) > 0
}

// Run sends and saves events until ctx ends, and then once more.
func (s *Service) Run(ctx context.Context) {
	caughtUp := false
	for ctx.Err() == nil {
		caughtUp = caughtUp || s.fetch(ctx, time.Time{})
		s.send(callTimeout)
		s.save()
		wake.Sleep(ctx, pause)
		if caughtUp && s.unsent.Load() == nil {
			select {
			case <-s.wake:
			case <-ctx.Done():
			}
		}
	}
	s.send(lastCallTimeout)
	s.save()
}

// send passes this node's new events on. They stay unsent until some node has taken them.
func (s *Service) send(timeout time.Duration) {
	peers := s.cfg.Peers()
	if len(peers) == 0 { // they would be encoded in vain
		return
	}
	since := s.unsent.Swap(nil)
	if since == nil {
		return
	}
	var own []diag.Event
	for _, e := range s.history.since(*since) {
		if e.Node == s.name {
			own = append(own, e)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if len(exchangeCall.AskAll(ctx, s.cfg.Net, peers, exchange{Events: own})) == 0 {
		s.markUnsent(*since)
	}
}

// save writes the history. After a failure, such as a full disk, the next event tries again.
func (s *Service) save() {
	if !s.unsaved.Swap(false) {
		return
	}
	data, err := listCodec.Encode(s.history.since(time.Time{}))
	if err == nil {
		err = durable.WriteSealed(s.cfg.File, data)
	}
	if err != nil {
		s.unsaved.Store(true)
		s.cfg.Log.Debug("the events were not saved", "reason", err)
	}
}
