package archive

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"shardkv/internal/base/durable"
	"shardkv/internal/base/wake"
)

const (
	lockName     = "follower.lock"
	beatBytes    = 8        // at the start of a folder's lock file; they change as long as its holder runs
	reserveBytes = 64 << 10 // after those; room for the catalog, and for the first point of a promotion
)

// lock gives one follower a destination.
type lock interface {
	// guard calls fn if the lock is still held. The context of fn ends when the lock may be lost.
	guard(ctx context.Context, fn func(context.Context) error) error
	// withReserve calls write, which replaces a small file. On a full disk it makes room for the copy.
	withReserve(write func() error) error
	release()
}

// conflictError means that a destination belongs to someone else, so repeating the call is useless.
type conflictError string

func (e conflictError) Error() string { return string(e) }

func isConflict(err error) bool { return errors.As(err, new(conflictError)) }

func inUseError(s Storage) error {
	return conflictError(fmt.Sprintf("another `backup follow` writes to %s", s.path("")))
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// fileLock is the lock of a folder. The kernel releases it when the process dies. It is taken from a
// holder that has stalled by removing its file, after which that holder never has it again.
type fileLock struct {
	folder folder
	file   *os.File

	stop    context.CancelFunc
	beating sync.WaitGroup
}

func (f folder) lock(ctx context.Context, force bool) (lock, error) {
	if err := durable.MkdirAll(string(f), 0o700); err != nil {
		return nil, err
	}
	l := &fileLock{folder: f}
	err := l.acquire()
	switch {
	case isConflict(err) && force:
		err = l.seize(ctx)
	case isConflict(err):
		err = l.awaitHolder(ctx)
	}
	if err != nil {
		return nil, err
	}
	ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	l.beat()
	l.beating.Go(func() {
		for wake.Sleep(ctx, leaseRenewal) {
			if !hangs(ctx) {
				l.beat()
			}
		}
	})
	return l, nil
}

// beat tells the followers that wait that this one runs. If it fails for long, one of them takes over.
func (l *fileLock) beat() {
	_, _ = l.file.WriteAt([]byte(rand.Text()[:beatBytes]), 0)
	_ = l.file.Sync() // Other hosts see no write to NFS before.
}

// awaitHolder takes the lock if its holder ends or has stalled. It fails once that shows a sign of life,
// or if it is of release 0.8.0, which gives none.
func (l *fileLock) awaitHolder(ctx context.Context) error {
	first, _ := l.folder.get(ctx, lockName, beatBytes)
	for range leaseExpiry / leasePoll {
		if !wake.Sleep(ctx, leasePoll) {
			return ctx.Err()
		}
		err := l.acquire()
		last, _ := l.folder.get(ctx, lockName, beatBytes)
		if !isConflict(err) || !bytes.Equal(first, last) || len(bytes.Trim(last, "\x00")) == 0 {
			return err
		}
	}
	return l.seize(ctx)
}

// seize takes the lock from its holder. Without terms, a late catalog would undo a promotion, so it then
// waits a while for a write that is under way.
func (l *fileLock) seize(ctx context.Context) error {
	err := inUseError(l.folder)
	for isConflict(err) && ctx.Err() == nil { // Another may lock the new file first.
		_ = os.Truncate(l.folder.path(lockName), 0) // The holder would keep the reserve.
		_ = os.Remove(l.folder.path(lockName))
		err = l.acquire()
	}
	t, _ := readTerms(ctx, l.folder)
	for start := time.Now(); err == nil && t.number == 0 && time.Since(start) < leaseExpiry; {
		unlock, idle := l.folder.flock(syscall.LOCK_EX)
		unlock()
		if idle || !wake.Sleep(ctx, retryPause) {
			break
		}
	}
	return err
}

// flock locks the folder itself, if it can at once. A follower shares that lock while it writes, so that
// whoever takes its lock file by force can wait for the write to end.
func (f folder) flock(how int) (unlock func(), ok bool) {
	dir, err := os.Open(string(f))
	return func() { dir.Close() }, err == nil && syscall.Flock(int(dir.Fd()), how|syscall.LOCK_NB) == nil
}

// acquire locks the file that has the lock's name now. That changes when a follower ends.
func (l *fileLock) acquire() error {
	for !l.held() {
		file, err := os.OpenFile(l.folder.path(lockName), os.O_CREATE|os.O_RDWR|syscall.O_NOFOLLOW, 0o640)
		if errors.Is(err, os.ErrNotExist) {
			return disappearedError(string(l.folder))
		}
		if err != nil {
			return err
		}
		l.folder.keepOwner(file)
		l.file.Close() // harmless if nil
		l.file = file
		if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
			file.Close()
			if errors.Is(err, syscall.EWOULDBLOCK) {
				return inUseError(l.folder)
			}
			return fmt.Errorf("%s cannot be locked: %w", file.Name(), err)
		}
	}
	return nil
}

func (l *fileLock) held() bool {
	locked, err := l.file.Stat()
	if err != nil {
		return false
	}
	file, err := os.Open(l.file.Name()) // NFS would answer a Stat from its cache.
	if err != nil {
		return false
	}
	defer file.Close()
	named, err := file.Stat()
	return err == nil && os.SameFile(locked, named)
}

func (l *fileLock) guard(ctx context.Context, fn func(context.Context) error) error {
	unlock, _ := l.folder.flock(syscall.LOCK_SH)
	defer unlock()
	if l.held() {
		return fn(ctx)
	}
	if _, err := os.Stat(l.folder.path(manifestName)); errors.Is(err, os.ErrNotExist) {
		return disappearedError(string(l.folder))
	}
	return inUseError(l.folder)
}

func (l *fileLock) withReserve(write func() error) error {
	err := write()
	if isFull(err) && l.file.Truncate(beatBytes) == nil {
		err = write()
	}
	_, _ = l.file.WriteAt(make([]byte, reserveBytes), beatBytes) // the next call tries again
	return err
}

func (l *fileLock) release() {
	l.stop()
	l.beating.Wait()
	if l.held() {
		_ = os.Remove(l.file.Name()) // a file that stays blocks nobody
	}
	l.file.Close()
}
