package archive

import (
	"context"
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
	reserveBytes = 512 // in a folder's lock file; about the size of the catalog
)

// lock gives one follower a destination.
type lock interface {
	// guard calls fn if the lock is still held. The context of fn ends when the lock may be lost.
	guard(ctx context.Context, fn func(context.Context) error) error
	// withReserve calls write, which replaces a small file. On a full disk it makes room for the copy.
	withReserve(write func() error) error
	release()
}

// conflictError means that a destination belongs to someone else, so trying again is useless.
type conflictError string

func (e conflictError) Error() string { return string(e) }

func isConflict(err error) bool { return errors.As(err, new(conflictError)) }

func inUseError(s Storage) error {
	return conflictError(fmt.Sprintf("another `backup follow` writes to %s: stop it first, or choose another destination", s.path("")))
}

// fileLock is the lock of a folder. The kernel releases it when the process dies.
type fileLock struct {
	folder folder

	mu   sync.Mutex
	file *os.File
}

func (f folder) lock(ctx context.Context, force bool) (lock, error) {
	if err := durable.MkdirAll(string(f), 0o700); err != nil {
		return nil, err
	}
	l := &fileLock{folder: f}
	err := l.acquire()
	if !force || !isConflict(err) {
		return l, err
	}
	for isConflict(err) && ctx.Err() == nil { // The holder locks a new file too, if it is faster.
		_ = os.Remove(f.path(lockName))
		err = l.acquire()
	}
	for start := time.Now(); err == nil && time.Since(start) < leaseExpiry; {
		unlock, idle := f.flock(syscall.LOCK_EX)
		unlock()
		if idle || !wake.Sleep(ctx, retryPause) {
			break
		}
	}
	return l, err
}

// flock locks the folder itself, if it can at once. A follower shares that lock while it writes, so that
// whoever takes its lock file by force can wait for the write to end.
func (f folder) flock(how int) (unlock func(), ok bool) {
	dir, err := os.Open(string(f))
	return func() { dir.Close() }, err == nil && syscall.Flock(int(dir.Fd()), how|syscall.LOCK_NB) == nil
}

// acquire locks the file that has the lock's name now. That changes when a follower ends,
// or when the folder is mounted again.
func (l *fileLock) acquire() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.held() {
		file, err := os.OpenFile(l.folder.path(lockName), os.O_CREATE|os.O_RDWR, 0o640)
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
	named, err := os.Stat(l.file.Name())
	return err == nil && os.SameFile(locked, named)
}

func (l *fileLock) guard(ctx context.Context, fn func(context.Context) error) error {
	unlock, _ := l.folder.flock(syscall.LOCK_SH)
	defer unlock()
	if err := l.acquire(); err != nil {
		return err
	}
	return fn(ctx)
}

func (l *fileLock) withReserve(write func() error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := write()
	full := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	if full && l.file.Truncate(0) == nil {
		err = write()
	}
	_, _ = l.file.WriteAt(make([]byte, reserveBytes), 0) // the next call tries again
	return err
}

func (l *fileLock) release() {
	if l.held() {
		_ = os.Remove(l.file.Name()) // a file that stays blocks nobody
	}
	l.file.Close()
}
