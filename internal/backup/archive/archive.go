// Package archive creates, verifies and restores backups and restore points in a folder or in S3.
//
// Each page of a cut becomes one file of a few MiB. Memory therefore does not grow with
// the data, a file is checked whole before any of it is used, and an upload is one
// request. docs/backup.md specifies the format, and DESIGN.md says why a crash loses no point.
package archive

import (
	"context"
	"errors"
	"time"

	"shardkv/internal/base/wake"
)

const (
	workers    = 3 // files that are worked on at once, in each stage
	retryPause = 250 * time.Millisecond
)

// Options is what the functions of this package work with.
type Options struct {
	Storage Storage
	// Post calls a route of package backup. A []byte or *io.SectionReader in and a *[]byte out travel as
	// they are, anything else as JSON. Verify does not use it.
	Post       func(ctx context.Context, path string, in, out any) error
	Partial    bool // Create may leave out groups that are down
	SkipCaches bool // Create and a Writer leave out the keys that may be evicted

	// These are called by one goroutine at a time.
	Progress func(Progress)
	Warn     func(line string)
	Note     func(line string) // may be nil
}

func (o Options) note(line string) {
	if o.Note != nil {
		o.Note(line)
	}
}

// Progress says how far a phase is.
type Progress struct {
	Phase       string
	Done, Total int64 // in a unit of the phase
	Bytes       int64 // of records so far
}

// Transient marks an error of Options.Post after which the same call may succeed.
type Transient struct {
	Err     error
	InDoubt bool // the call may have taken effect, or may still
}

func (e Transient) Error() string { return e.Err.Error() }

func isTransient(err error) bool { return errors.As(err, new(Transient)) }

// retry is Post, repeated after transient errors for some time.
func (o Options) retry(ctx context.Context, patience time.Duration, path string, in, out any) error {
	return repeat(ctx, patience, func() error { return o.Post(ctx, path, in, out) })
}

func repeat(ctx context.Context, patience time.Duration, call func() error) error {
	for start := time.Now(); ; {
		err := call()
		if !isTransient(err) || time.Since(start) > patience || !wake.Sleep(ctx, retryPause) {
			return err
		}
	}
}
