// Package users keeps a node's copy of the users that ACL SETUSER stores in the ctrler.
//
// A node takes them from the ctrler's leader, behind a read barrier, so its copy never goes
// back. It asks when it is told of an edit, when the registry shows one, and after it was away.
// The copy is also on its disk, for a start while the ctrler is down. Only then does a node
// take a newer copy from another node.
package users

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/wake"
	"shardkv/internal/settings"
	"shardkv/internal/transport"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/node/access/acl"
	"shardkv/node/peers/peercall"
)

const (
	// recheck is how often a node looks at its copy of the registry, in case it was not told.
	recheck = time.Second
	// awayAfter is the time without a leader of the ctrler after which a node may have missed an edit.
	awayAfter = 2500 * time.Millisecond
	// tellTimeout is how long an edit waits for a node. One that takes longer knows that it was away.
	tellTimeout  = 3 * time.Second
	fetchTimeout = 2 * time.Second
	// startGrace is how long a node that starts expects to hear of the ctrler's leader.
	startGrace = 3 * time.Second

	fileFormat = 1
)

// changedCall tells a node of an edit, and returns once it has the newest users.
var changedCall = peercall.New(transport.KindUsersChanged, peercall.Uvarint, peercall.Empty)

// Ctrler stores the users.
type Ctrler interface {
	// EditUsers is peers.Peers.EditUsers.
	EditUsers(ctx context.Context, known settings.Users, e settings.UserEdit) (users settings.Users, applied bool, err error)
	// UsersID returns the ID of the users as the registry has it, which may be some seconds old.
	UsersID() uint64
	// Answers says whether the ctrler has a leader that answers.
	Answers() bool
	// Removed says whether a node id was removed from the cluster.
	Removed(node string) bool
}

// Config is what a Service works with.
type Config struct {
	Name, ID string // of this node
	Path     string // of the copy on disk
	Table    *acl.Table
	Changed  func() // is called once the table has other stored users
	Ctrler   Ctrler
	Network  peercall.Network
	Peers    func() []string // the ids of the other live nodes
	Version  func() version.Cluster
	Log      *slog.Logger
}

// Service is one node's part of the stored users.
type Service struct {
	config    Config
	started   time.Time
	users     atomic.Pointer[settings.Users]
	confirmed atomic.Pointer[time.Time] // when the users were last known to be current; nil = never
	left      atomic.Bool               // this node has left the cluster for good

	fingerprints fingerprints

	editing    *semaphore.Weighted // admits one edit at a time, and guards editFailed
	editFailed bool

	turn     *semaphore.Weighted    // orders the answers of the ctrler, and guards the rest
	accounts map[string]acl.Account // by key, as users has them
	savedID  uint64
	askedAt  time.Time // when askPeers last began anew
	answered []string  // the nodes that have answered it since
}

// New fills the table from the copy on disk, and answers other nodes.
func New(c Config) *Service {
	s := &Service{config: c, started: time.Now(), editing: semaphore.NewWeighted(1), turn: semaphore.NewWeighted(1)}
	s.users.Store(new(settings.Users))
	users, err := readCopy(c.Path)
	if err == nil {
		s.savedID = users.ID
		s.install(users)
	} else if !errors.Is(err, fs.ErrNotExist) {
		c.Log.Warn("stored users cannot log in here until the ctrler answers", "reason", err)
	}
	changedCall.Handle(c.Network, s.serveChanged)
	copyCall.Handle(c.Network, s.serveCopy)
	return s
}

func readCopy(path string) (settings.Users, error) {
	data, err := durable.ReadSealed(path)
	if err != nil {
		return settings.Users{}, err
	}
	r := wire.NewReader(data)
	r.Version(fileFormat, "stored users")
	return settings.ReadUsers(r), r.Close()
}

// Users returns this node's copy.
func (s *Service) Users() settings.Users { return *s.users.Load() }

// Run follows the ctrler until ctx ends.
func (s *Service) Run(ctx context.Context) {
	for wake.Sleep(ctx, wake.Together(recheck)) {
		if !s.config.Ctrler.Answers() {
			s.askPeers(ctx)
			continue
		}
		if s.wasAway() || s.config.Ctrler.UsersID() != s.Users().ID || len(s.ownSwaps(s.Users())) > 0 {
			_ = s.Refresh(ctx) // or in the next round
		} else {
			s.confirmed.Store(new(time.Now()))
		}
	}
}

func (s *Service) wasAway() bool {
	confirmed := s.confirmed.Load()
	return confirmed == nil || time.Since(*confirmed) > awayAfter
}

// Ready returns nil if this node has the newest users, or no leader of the ctrler can tell.
// A node that was away fetches them first.
func (s *Service) Ready(ctx context.Context) error {
	expected := func() bool { return s.config.Ctrler.Answers() || time.Since(s.started) < startGrace }
	if !s.wasAway() || !expected() {
		return nil
	}
	if err := s.exchange(ctx, fetchTimeout, s.wasAway, s.recordFile); err != nil && expected() {
		return fmt.Errorf("this node has yet to fetch the stored users: %w", err)
	}
	return nil
}

// AwaitUser precedes a login, which does not wait for readiness. The ordinary users of the file need no ctrler.
// An error says that the login may succeed later: the node knows no stored users yet, but its file expects this one.
func (s *Service) AwaitUser(ctx context.Context, name string) error {
	file := s.config.Table.File()
	at := slices.IndexFunc(file, func(a acl.Account) bool { return a.Name == name })
	if name == acl.DefaultName || at >= 0 && !file[at].Initial {
		return nil
	}
	_ = s.Ready(ctx) // or the last known users decide
	s.askPeers(ctx)
	if at >= 0 && s.Users().ID == 0 {
		return errors.New("this node has yet to fetch the stored users: try again once the cluster has formed")
	}
	return nil
}

// Refresh fetches the newest users, and records those of this node's file in the ctrler.
func (s *Service) Refresh(ctx context.Context) error {
	return s.exchange(ctx, fetchTimeout, always, s.recordFile)
}

func always() bool { return true }

func (s *Service) serveChanged(ctx context.Context, _ string, id uint64) (peercall.None, error) {
	err := s.exchange(ctx, fetchTimeout, func() bool { return s.Users().ID != id }, s.recordFile)
	if err != nil {
		s.confirmed.Store(nil)
	}
	return peercall.None{}, err
}

// planner returns the swaps that it wants, given the newest users.
type planner func(settings.Users) ([]settings.Swap, error)

// exchange fetches the newest users and has the ctrler apply a plan, again if another edit came
// first. It does nothing if that is no longer needed when its turn comes.
func (s *Service) exchange(ctx context.Context, timeout time.Duration, needed func() bool, plan planner) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := s.turn.Acquire(ctx, 1); err != nil {
		return err
	}
	defer s.turn.Release(1)
	if !needed() {
		return nil
	}
	var edit settings.UserEdit // the first is empty, and only reads
	for {
		asked := time.Now()
		users, applied, err := s.config.Ctrler.EditUsers(ctx, s.Users(), edit)
		if err != nil {
			return err
		}
		s.install(users)
		s.save(users)
		s.confirmed.Store(&asked)
		if applied && len(edit.Swaps) > 0 {
			return nil
		}
		swaps, err := plan(users)
		if err != nil || len(swaps) == 0 {
			return err
		}
		edit = settings.UserEdit{ID: rand.Uint64() | 1, Swaps: swaps}
	}
}

// install gives the table the accounts of some users.
func (s *Service) install(users settings.Users) {
	old := s.Users()
	if users.ID == old.ID {
		return
	}
	accounts := make(map[string]acl.Account, len(users.Records))
	for key, record := range users.Records {
		name, isUser := strings.CutPrefix(key, userPrefix)
		if !isUser {
			continue
		}
		a, parsed := s.accounts[key]
		if !parsed || record != old.Records[key] {
			var err error
			if a, err = decodeAccount(name, record); err != nil {
				s.config.Log.Warn("a stored user is disabled here, since this release cannot read its rules", "user", name, "reason", err)
			}
		}
		accounts[key] = a
	}
	if !s.Confirmed() {
		s.revokeOldPasswords(accounts)
	}
	s.accounts = accounts
	s.config.Table.ReplaceStored(slices.Collect(maps.Values(accounts)))
	s.config.Table.Supersede(namesWithOrigin(users))
	s.users.Store(&users)
	s.config.Changed()
}

// revokeOldPasswords ends the logins that may have used a password which only this node's outdated copy had.
func (s *Service) revokeOldPasswords(next map[string]acl.Account) {
	var kept []acl.Account
	for key, a := range s.accounts {
		if slices.Equal(a.Passwords, next[key].Passwords) && a.NoPass == next[key].NoPass {
			kept = append(kept, a)
		}
	}
	s.config.Table.ReplaceStored(kept)
}

// save keeps no outdated copy, which would let a removed user back in after a restart.
func (s *Service) save(users settings.Users) {
	if users.ID == s.savedID {
		return
	}
	if err := durable.WriteSealed(s.config.Path, users.Append([]byte{fileFormat})); err != nil {
		s.config.Log.Warn("after a restart, stored users cannot log in here until the ctrler answers", "reason", errors.Join(err, os.RemoveAll(s.config.Path)))
		return
	}
	s.savedID = users.ID
}
