package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/internal/version"
	"shardkv/store/fault"
	"shardkv/store/lsm"
)

// ErrFull says that the file system lacks the room that a call needs. Nothing was
// written; the same call succeeds once there is room.
var ErrFull = fault.ErrFull

// ErrDamaged says that the files do not hold what they held when it was made
// durable. It sticks: the store answers nothing any more and is to be rebuilt
// from the replica's peers, by Install or in a new directory.
var ErrDamaged = fault.ErrDamaged

// ErrReplaced says that Install has replaced the rows.
var ErrReplaced = fault.ErrReplaced

// ErrClosed says that the store is closed.
var ErrClosed = fault.ErrClosed

// Meta says what the rows stand for: the last Raft entry in them and the newest
// membership up to it.
type Meta struct {
	Index, Term     uint64
	Membership      []byte // opaque to the store
	MembershipIndex uint64
}

// Store is the rows of one replica. Begin … Commit and Install are for one
// goroutine at a time; everything else may be called from any.
type Store struct {
	conf    Config
	db      atomic.Pointer[database] // the generation in use
	old     sync.WaitGroup           // replaced generations that are still read
	busy    sync.RWMutex             // held for reading by what Close has to wait for
	lock    *os.File                 // held while the directory is in use
	grace   time.Duration            // closeTimeout; tests shorten it
	stage   func(string)             // tests stop Install between its stages
	once    sync.Once
	turn    sync.Mutex // held while Install changes db, or Close takes it
	closing bool       // under turn
	ended   error
}

// Open opens the generation under c.Dir that CURRENT names, or makes the first
// one, and checks what the last checkpoint recorded. Meta is then that
// checkpoint's, and reads start there. The error wraps ErrDamaged if the files
// are not what the checkpoint left. If they are intact but in a newer format, it
// wraps version.ErrUnknown instead, and no file has changed.
func Open(c Config) (*Store, error) {
	conf, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := durable.MkdirAll(conf.Dir, 0o755); err != nil {
		return nil, fmt.Errorf("store: open: %w", err)
	}
	s := &Store{conf: conf, grace: closeTimeout}
	if s.lock, err = lock(conf.Dir); err != nil {
		return nil, err
	}
	db, err := s.open()
	if err != nil {
		s.lock.Close()
		return nil, err
	}
	s.db.Store(db)
	return s, nil
}

func (s *Store) open() (*database, error) {
	names, err := generations(s.conf.Dir)
	if err != nil {
		return nil, err
	}
	// CURRENT has no version, so the records say whether the layout is known.
	for _, name := range names {
		if _, err := readRecord(filepath.Join(s.conf.Dir, name)); errors.Is(err, version.ErrUnknown) {
			return nil, err
		}
	}
	name, err := current(s.conf.Dir)
	switch {
	case err != nil:
		return nil, err
	case name == "":
		return s.create(names)
	}
	return s.reopen(name)
}

// create makes the first generation. Without CURRENT there is either nothing or
// the beginning of an earlier try, which has committed nothing.
func (s *Store) create(names []string) (*database, error) {
	for _, name := range names {
		if c, err := readRecord(filepath.Join(s.conf.Dir, name)); err == nil && c.Meta.Index > 0 {
			return nil, fmt.Errorf("%w: %s is missing, yet %s holds rows", ErrDamaged, filepath.Join(s.conf.Dir, currentFile), name)
		}
	}
	if err := removeLeftovers(s.conf.Dir, ""); err != nil {
		return nil, err
	}
	if err := fault.CheckSpace(s.conf.Dir, s.conf.ReserveBytes); err != nil {
		return nil, err
	}
	name, err := nextName(s.conf.Dir)
	if err != nil {
		return nil, err
	}
	db, err := openDatabase(filepath.Join(s.conf.Dir, name), s.conf, Meta{})
	if err != nil {
		return nil, err
	}
	if _, err = db.checkpoint(); err == nil {
		err = setCurrent(s.conf.Dir, name)
	}
	if err != nil {
		return nil, errors.Join(err, db.close())
	}
	return db, nil
}

func (s *Store) reopen(name string) (*database, error) {
	dir := filepath.Join(s.conf.Dir, name)
	c, err := readRecord(dir)
	if err != nil {
		return nil, err
	}
	if err := lsm.Verify(dir, c.Manifest, checkOwnRow); err != nil {
		return nil, err
	}
	if err := removeLeftovers(s.conf.Dir, name); err != nil {
		return nil, err
	}
	return openDatabase(dir, s.conf, c.Meta)
}

// Meta returns that of the last committed batch (after Open and Install: of the
// checkpoint they start from). The zero Meta stands for an empty store.
func (s *Store) Meta() Meta { return s.db.Load().meta() }

// Checkpoint makes all that is committed durable and returns its meta. It costs
// what was committed since the last one, and a few syncs. After it the log up to that index is not needed
// any more. A failure ends the store: what an fsync lost it does not report
// twice.
func (s *Store) Checkpoint() (Meta, error) {
	s.busy.RLock()
	defer s.busy.RUnlock()
	return s.db.Load().checkpoint()
}

// Size returns the bytes the store takes on disk.
func (s *Store) Size() int64 { return diskSize(s.conf.Dir) }

// Err returns why the store has stopped answering: ErrDamaged, a fault of the
// disk, ErrClosed; nil while it is well.
func (s *Store) Err() error { return s.db.Load().latch.Err() }

// Fault returns why a replica must stop that was answered err: err itself if it tells of
// damage or an unknown format, or what has ended the store.
// Nil: nothing of the kind, or the store is closed.
func (s *Store) Fault(err error) error {
	if err == nil || fault.Unreadable(err) {
		return err
	}
	if why := s.Err(); !errors.Is(why, ErrClosed) {
		return why
	}
	return nil
}

// closeTimeout is how long Close waits for views and background work to end.
const closeTimeout = 10 * time.Second

// Close checkpoints and closes. Open views find nothing from then on; if one is
// not closed within ten seconds, Close gives up with an error: the files stay open, and
// the directory locked, until it is. On a full disk it closes without a checkpoint, and
// returns ErrFull: the log has what came after the last one.
func (s *Store) Close() error {
	s.once.Do(func() { s.ended = s.close() })
	return s.ended
}

func (s *Store) close() error {
	s.turn.Lock()
	s.closing = true
	db := s.db.Load()
	s.turn.Unlock()
	db.tree.BeginClose()
	_, err := db.checkpoint()
	if db.latch.Err() != nil {
		err = nil // reported when it happened; there is nothing to save
	}
	db.latch.Set(ErrClosed)
	db.retire()
	quiet := make(chan struct{})
	go func() {
		s.busy.Lock() // never unlocked: nothing begins after Close
		s.old.Wait()
		<-db.idle
		close(quiet)
	}()
	select {
	case <-quiet:
	case <-time.After(s.grace):
		go s.endLater(db, quiet)
		return errors.Join(err, errors.New("store: close: views or background work still open"))
	}
	return errors.Join(err, s.end(db))
}

// end closes the files.
func (s *Store) end(db *database) error {
	defer s.lock.Close()
	if err := db.close(); err != nil {
		return fmt.Errorf("store: close: %w", err)
	}
	return nil
}

// endLater does what Close had to leave, so that this process can open the
// directory again: it would else be locked until the process ends.
func (s *Store) endLater(db *database, quiet <-chan struct{}) {
	<-quiet
	if err := s.end(db); err != nil {
		s.conf.Log.Warn("the files of a store are closed late", "dir", db.dir, "reason", err)
	}
}
