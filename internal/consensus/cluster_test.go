package consensus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/consensus/raftnet"
)

// File names and limits of the parts, which the tests of whole replicas rely on.
const (
	logDir          = "log"
	metaFile        = "meta"
	receivedMeta    = "received.meta"
	stateID         = "state"
	batchStep       = 4 * time.Millisecond
	maxBatchEntries = raftnet.MaxAppendEntries / 2
)

// world is a Raft group in one bubble of synctest: real logs on files, streams
// and machines in memory, time that jumps.
type world struct {
	t        testing.TB
	dir      string
	mu       sync.Mutex
	replicas map[string]*Replica
	disks    map[string]*disk
	streams  map[string]*memStreams
	cuts     map[[2]string]bool
	shape    func(from, to string, c net.Conn) net.Conn // if not nil, wraps the end that from writes to
	tune     func(*Config)
	platters map[string]*platter // nil unless syncs can be held up
	opened   func(*Replica)      // if not nil, is shown each before it writes
}

// pass lets the time of the bubble pass.
func pass(d time.Duration) { <-time.After(d) }

func newWorld(t testing.TB) *world {
	w := &world{t: t, dir: t.TempDir(), replicas: map[string]*Replica{}, disks: map[string]*disk{},
		streams: map[string]*memStreams{}, cuts: map[[2]string]bool{}}
	t.Cleanup(func() {
		for id := range w.replicas {
			w.stop(id)
		}
	})
	return w
}

func (w *world) config(id string) Config {
	if w.disks[id] == nil {
		w.disks[id] = &disk{}
	}
	s := &memStreams{w: w, id: id, accept: make(chan net.Conn), closed: make(chan struct{}), conns: map[net.Conn][2]string{}}
	w.mu.Lock()
	w.streams[id] = s
	w.mu.Unlock()
	c := Config{ID: id, Dir: filepath.Join(w.dir, id), Machine: openMachine(w.disks[id]), Streams: s,
		Terms:  func(ctx context.Context, to string) (uint64, error) { return w.askTerm(ctx, id, to) },
		Bounds: Bounds{SegmentBytes: 64 << 10},
	}
	if w.tune != nil {
		w.tune(&c)
	}
	if w.platters != nil {
		w.platters[id] = &platter{turns: make(chan struct{})}
		c.hooks.sync = w.platters[id].sync
	}
	return c
}

func (w *world) tryStart(id string) (*Replica, error) {
	r, err := Open(context.Background(), w.config(id))
	if err == nil {
		if w.opened != nil {
			w.opened(r)
		}
		w.mu.Lock()
		w.replicas[id] = r
		w.mu.Unlock()
	}
	return r, err
}

func (w *world) start(id string) *Replica {
	w.t.Helper()
	r, err := w.tryStart(id)
	if err != nil {
		w.t.Fatalf("start %s: %v", id, err)
	}
	return r
}

func (w *world) stop(id string) {
	w.mu.Lock()
	r := w.replicas[id]
	delete(w.replicas, id)
	w.mu.Unlock()
	if r != nil {
		if err := r.Close(); err != nil && !errors.Is(err, ErrStalled) {
			w.t.Errorf("close %s: %v", id, err)
		}
	}
}

// form starts voters and waits for a leader that is ready.
func (w *world) form(ids ...string) *Replica {
	w.t.Helper()
	var servers []Server
	for _, id := range ids {
		servers = append(servers, Server{ID: id, Voter: true})
	}
	for _, id := range ids {
		w.start(id)
	}
	if err := w.replicas[ids[0]].Bootstrap(servers); err != nil {
		w.t.Fatal(err)
	}
	return w.leader()
}

// leader waits for a ready leader, other than those named.
func (w *world) leader(but ...string) *Replica {
	w.t.Helper()
	var found *Replica
	w.until(15*time.Second, "a ready leader", func() bool {
		for id, r := range w.replicas {
			skip := false
			for _, b := range but {
				skip = skip || b == id
			}
			if !skip && r.Status().Ready {
				found = r
				return true
			}
		}
		return false
	})
	return found
}

func (w *world) until(d time.Duration, what string, ok func() bool) {
	w.t.Helper()
	for end := time.Now().Add(d); !ok(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(end) {
			w.t.Fatalf("no %s in %v", what, d)
		}
	}
}

func (w *world) propose(r *Replica, cmd string) {
	w.t.Helper()
	if got, err := r.Propose(context.Background(), []byte(cmd)); err != nil || got != "ok "+cmd {
		w.t.Fatalf("propose %s: %v, %v", cmd, got, err)
	}
}

func (w *world) others(r *Replica) (ids []string) {
	for id := range w.replicas {
		if id != r.c.ID {
			ids = append(ids, id)
		}
	}
	return ids
}

func (w *world) machine(id string) *machine { return w.replicas[id].c.Machine.(*machine) }

// same waits until all replicas hold exactly want.
func (w *world) same(want ...string) {
	w.t.Helper()
	for id := range w.replicas {
		w.until(10*time.Second, fmt.Sprintf("state of %d commands on %s", len(want), id), func() bool {
			return slices.Equal(w.machine(id).commands(), want)
		})
	}
}

func (w *world) isCut(from, to string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cuts[[2]string{from, to}]
}

// cut severs both directions between a and b; heal mends everything.
func (w *world) cut(a, b string) {
	for _, link := range [][2]string{{a, b}, {b, a}} {
		w.mu.Lock()
		w.cuts[link] = true
		s := w.streams[link[0]]
		w.mu.Unlock()
		s.sever(link)
	}
}

func (w *world) heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.cuts)
}

func (w *world) askTerm(ctx context.Context, from, to string) (uint64, error) {
	w.mu.Lock()
	r := w.replicas[to]
	w.mu.Unlock()
	if r == nil || w.isCut(from, to) || w.isCut(to, from) {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	return r.Term(), nil
}

// memStreams are net.Pipes.
type memStreams struct {
	w      *world
	id     string
	accept chan net.Conn
	closed chan struct{}
	once   sync.Once
	mu     sync.Mutex
	conns  map[net.Conn][2]string
	isCut  bool
}

func (s *memStreams) Accept() (net.Conn, error) {
	select {
	case c := <-s.accept:
		return c, nil
	case <-s.closed:
		return nil, net.ErrClosed
	}
}

func (s *memStreams) Close() error   { s.once.Do(func() { close(s.closed) }); return nil }
func (s *memStreams) Addr() net.Addr { return &net.UnixAddr{Name: s.id} }

func (s *memStreams) add(c net.Conn, link [2]string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isCut {
		return false
	}
	s.conns[c] = link
	return true
}

func (s *memStreams) Dial(to string, timeout time.Duration) (net.Conn, error) {
	s.w.mu.Lock()
	peer := s.w.streams[to]
	s.w.mu.Unlock()
	if peer == nil || s.w.isCut(s.id, to) {
		return nil, errors.New("unreachable")
	}
	here, there := net.Pipe()
	if s.w.shape != nil {
		here, there = s.w.shape(s.id, to, here), s.w.shape(to, s.id, there)
	}
	link := [2]string{s.id, to}
	if !s.add(here, link) || !peer.add(there, link) {
		return nil, syscall.ECONNREFUSED
	}
	select {
	case peer.accept <- there:
		return here, nil
	case <-peer.closed:
		return nil, syscall.ECONNREFUSED
	case <-time.After(timeout):
		return nil, errors.New("timeout")
	}
}

func (s *memStreams) sever(link [2]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c, l := range s.conns {
		if l == link {
			c.Close()
			delete(s.conns, c)
		}
	}
}

func (s *memStreams) Cut() {
	s.mu.Lock()
	s.isCut = true
	for c := range s.conns {
		c.Close()
	}
	s.mu.Unlock()
	s.Close()
}
