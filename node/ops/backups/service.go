// Package backups is a node's part in backups and restores. Any node coordinates a cut
// and relays its pages; the leaders of the groups hold the pins, or for a lasting cut all
// replicas. Package backup has the protocol.
// Only pins, which expire, and a history outlast a request.
package backups

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/group"
	"shardkv/internal/backup"
	"shardkv/internal/base/pins"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/node/access/users"
	"shardkv/node/api"
	"shardkv/node/local/budget"
	"shardkv/node/messaging/notify"
	"shardkv/node/ops/caches"
	"shardkv/node/ops/feeds"
	"shardkv/node/peers"
	"shardkv/node/peers/peercall"
	"shardkv/node/router"
)

const (
	frameBytes  = 256 << 10
	pageTimeout = 30 * time.Second
)

var (
	controlCall = peercall.New(transport.KindBackup, peercall.Gob[request](), peercall.Gob[backup.State]())
	knownCall   = peercall.New(transport.KindBackupsKnown, peercall.Empty, peercall.Gob[history]())
	historyCall = peercall.New(transport.KindBackupHistory, peercall.Gob[history](), peercall.Empty)

	// A page is too large for a call, so it comes in a bulk transfer.
	pageRequestCodec = peercall.Gob[backup.PageRequest]()
)

// Config is what the service uses of its node.
type Config struct {
	Self   string // node id
	Shards int
	Net    *transport.Transport
	Peers  *peers.Peers
	Router *router.Router
	Budget budget.Budget
	Group  func(shard.GID) *group.Group // nil if no replica is open here
	Wall   func() int64                 // ms since the Unix epoch

	ClockStep func() int64 // see backup.Cut; optional

	Users  *users.Service
	Notify *notify.Service
	Caches *caches.Service
	Feeds  *feeds.Service
	Wrote  func(kv.Command) // is told of each write of a restore, which an import must not undo

	Cluster   func() string // its id
	Confirm   func()        // is called before shards that have a standby open, or get one
	SpareDisk func() int64  // the bytes that may be used before the disk is short

	Stored func(context.Context, shard.GID) (int64, error) // the bytes of a group on disk

	HistoryFile string
	Log         *slog.Logger
}

// Service implements api.Backups.
type Service struct {
	cfg     Config
	process string // see backup.Ticket
	started time.Time
	calls   peercall.Network
	pins    pins.Table[pinID, pin]
	drops   dropLog
	delays  delays
	history historyFile

	roleNews atomic.Pointer[roleNews]
	guard    atomic.Pointer[guard] // nil unless a restore bars writes
}

// New returns the service and has it answer the other nodes.
func New(c Config) *Service {
	s := &Service{cfg: c, process: rand.Text(), started: time.Now(), calls: peercall.WithLoopback(c.Self, c.Net)}
	s.loadHistory()
	historyCall.Handle(s.calls, s.serveHistory)
	knownCall.Handle(s.calls, func(context.Context, string, peercall.None) (history, error) { return s.known(), nil })
	controlCall.Handle(s.calls, s.serveControl)
	c.Net.HandleBulk(transport.KindBackupPage, s.servePage)
	return s
}

// op is a step of a cut. Its numbers are the wire format.
type op uint8

const (
	probe op = iota
	raise
	lift
	renew
	release

	// These are for lasting cuts.
	expect // precedes raiseLasting, on every replica
	raiseLasting
	renewIdle
)

type request struct {
	Op  op
	Pin pinID
}

// broadcast has all sources take a step at once.
func (s *Service) broadcast(ctx context.Context, o op, id uint64, sources []backup.Source) ([]backup.State, []error) {
	states, errs := make([]backup.State, len(sources)), make([]error, len(sources))
	var wg sync.WaitGroup
	for i, src := range sources {
		wg.Go(func() { states[i], errs[i] = s.step(ctx, o, id, src) })
	}
	wg.Wait()
	return states, errs
}

// step has one source take a step. It waits no longer than a barrier stands.
func (s *Service) step(ctx context.Context, o op, id uint64, src backup.Source) (backup.State, error) {
	if src.Node == "" {
		return backup.State{}, fmt.Errorf("group %d: no leader is known", src.GID)
	}
	ctx, cancel := context.WithTimeout(ctx, group.BarrierLease)
	defer cancel()
	state, err := controlCall.Ask(ctx, s.calls, src.Node, request{o, pinID{id, src.GID}})
	if err != nil {
		return backup.State{}, fmt.Errorf("group %d: %w", src.GID, err)
	}
	return state, nil
}

// Renew keeps the pins of a cut from expiring. Page reports one that is lost. For a lasting cut it
// fails if no replica of some group answers, so that the client tries another node.
func (s *Service) Renew(ctx context.Context, c backup.Cut) (struct{}, error) {
	if err := checkSources(c); err != nil {
		return struct{}{}, err
	}
	step := renew
	if c.Lasting && c.Idle {
		step = renewIdle
	}
	reached := s.notify(ctx, step, c)
	for _, src := range c.Sources {
		if c.Lasting && !reached[src.GID] {
			return struct{}{}, api.Unavailable("no replica of group %d answers", src.GID)
		}
	}
	return struct{}{}, nil
}

// Release closes the pins of a cut. Those that it cannot reach expire.
func (s *Service) Release(ctx context.Context, c backup.Cut) (struct{}, error) {
	if err := checkSources(c); err != nil {
		return struct{}{}, err
	}
	if c.Saved || c.NextWithin != 0 || c.OtherFileUsers != nil {
		s.announce(ctx, s.newsOf(c))
	}
	s.notify(ctx, release, c)
	return struct{}{}, nil
}

func checkSources(c backup.Cut) error {
	if len(c.Sources) > shard.MaxShards {
		return api.Invalid("a cut cannot have %d sources", len(c.Sources))
	}
	return nil
}

// notify has every replica that pins a cut take a step, and returns the groups in which one did.
func (s *Service) notify(ctx context.Context, o op, c backup.Cut) map[shard.GID]bool {
	replicas := c.Sources
	if c.Lasting {
		replicas = slices.Concat(replicas, s.otherReplicas(c.Sources))
	}
	_, errs := s.broadcast(ctx, o, c.ID, replicas)
	reached := map[shard.GID]bool{}
	for i, replica := range replicas {
		if errs[i] == nil {
			reached[replica.GID] = true
		}
	}
	return reached
}

func (s *Service) otherReplicas(sources []backup.Source) (others []backup.Source) {
	holders := s.cfg.Peers.Table().Holders
	for _, src := range sources {
		for _, held := range holders[src.GID] {
			if held.Node != src.Node {
				others = append(others, backup.Source{GID: src.GID, Node: held.Node})
			}
		}
	}
	return others
}

// Page reads one page from the node that holds the pin.
func (s *Service) Page(ctx context.Context, req backup.PageRequest) (page []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	if req.Source.Node == s.cfg.Self {
		page, err = s.export(req)
	} else {
		page, err = s.fetchPage(ctx, req)
	}
	if err != nil {
		return nil, api.Unavailable("group %d cannot be read on node %.64s: %.300v", req.Source.GID, s.cfg.Peers.Name(req.Source.Node), err)
	}
	return page, nil
}

func (s *Service) fetchPage(ctx context.Context, req backup.PageRequest) ([]byte, error) {
	body, err := pageRequestCodec.Encode(req)
	if err != nil {
		return nil, err
	}
	page := make([]byte, 0, backup.PageBytes+frameBytes)
	err = s.cfg.Net.Bulk(ctx, req.Source.Node, transport.KindBackupPage, body, func(frame []byte) error {
		page = append(page, frame...)
		if len(page) > backup.MaxPage {
			return errors.New("the page is too large")
		}
		return nil
	})
	return page, err
}

func (s *Service) servePage(_ context.Context, _ string, b []byte, send func([]byte) error) error {
	req, err := pageRequestCodec.Decode(b)
	if err != nil {
		return err
	}
	page, err := s.export(req)
	if err != nil {
		return err
	}
	for frame := range slices.Chunk(page, frameBytes) {
		if err := send(frame); err != nil {
			return err
		}
	}
	return nil
}
