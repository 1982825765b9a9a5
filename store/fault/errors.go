// Package fault has the errors of the store and the latch that stops a
// database at its first fatal one.
package fault

import (
	"errors"
	"fmt"
	"io/fs"

	"shardkv/internal/base/durable"
	"shardkv/internal/version"
)

// Package store exports and documents these errors.
var (
	ErrFull     = errors.New("store: disk full")
	ErrDamaged  = errors.New("store: damaged")
	ErrReplaced = errors.New("store: replaced by an installed snapshot")
	ErrClosed   = errors.New("store: closed")
)

// ErrIO says that a read has failed. It is not damage: the disk may be back soon.
var ErrIO = errors.New("the disk does not deliver a page of a table")

// BadFile names the file of a failed check, which counts as damage unless the
// format is unknown. It returns nil for nil.
func BadFile(path string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, version.ErrUnknown):
		return fmt.Errorf("store: %s: %w", path, err)
	}
	return fmt.Errorf("%w: %s: %w", ErrDamaged, path, err)
}

// OpenFailed classifies a failure to open a required file. Only its absence is
// damage: a lack of descriptors or permissions must not cost the replica.
func OpenFailed(path string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s is missing", ErrDamaged, path)
	}
	return fmt.Errorf("store: %w", err)
}

// Unreadable reports whether err means damaged data or an unknown format.
func Unreadable(err error) bool {
	return errors.Is(err, ErrDamaged) || errors.Is(err, version.ErrUnknown)
}

// CheckSpace returns ErrFull if dir has fewer than want bytes free.
func CheckSpace(dir string, want int64) error {
	free, _, err := durable.Space(dir)
	if err != nil {
		return err
	}
	return CheckFree(dir, free, want)
}

// CheckFree is CheckSpace for a caller that has measured the free bytes.
func CheckFree(dir string, free, want int64) error {
	if free < want {
		return fmt.Errorf("%w: %s has %d MiB free, %d MiB are needed", ErrFull, dir, free>>20, want>>20)
	}
	return nil
}
