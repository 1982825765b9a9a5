package lsm

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"syscall"
	"time"

	"shardkv/store/fault"
	"shardkv/store/sstable"
)

// output writes entries, in key order, to a series of new tables.
type output struct {
	tree     *Tree
	codec    sstable.Codec
	throttle func(worked time.Duration)
	shrink   *pacer // replaces throttle unless it is nil
	splitter splitter
	builder  *sstable.Builder // nil between two tables
	last     []byte           // the row added last
	expect   int64            // size of the last table that was not small
	tables   []*sstable.Table // finished; their directory is not synced
}

// add is Builder.Add. All versions of a row go to the same table.
func (o *output) add(e sstable.Entry, stale bool) error {
	if !bytes.Equal(e.Row(), o.last) && o.splitter.shouldSplit(o.last, e.Row(), o.builder.Size()) {
		if err := o.finishTable(); err != nil {
			return err
		}
	}
	if o.builder == nil {
		o.builder = o.tree.files.NewBuilder(o.codec, cmp.Or(o.expect, TableBytes/2), o.afterStep)
		if o.shrink != nil {
			o.builder.CompressHarder()
		}
	}
	o.last = append(o.last[:0], e.Row()...)
	return markTransient(o.builder.Add(e, stale))
}

// afterStep pauses, and returns an error if no more may be written.
func (o *output) afterStep(worked time.Duration) error {
	if o.shrink == nil {
		o.throttle(worked)
	} else if !o.shrink.pause() {
		return errYield
	}
	return errors.Join(o.tree.conf.Latch.Err(), fault.CheckSpace(o.tree.conf.Dir, SpaceMargin/2))
}

// finishTable ends the current table, if there is one.
func (o *output) finishTable() error {
	if o.builder == nil {
		return nil
	}
	t, err := o.builder.Finish()
	if o.builder = nil; err != nil {
		return markTransient(err)
	}
	o.tables = append(o.tables, t)
	if sstable.DataBytes(t) >= smallTable {
		o.expect = t.Size()
	}
	return nil
}

// abort removes all that was written.
func (o *output) abort() (err error) {
	if o.builder != nil {
		err = o.builder.Abort()
	}
	for _, t := range o.tables {
		err = errors.Join(err, t.DecrRef())
	}
	return err
}

// markTransient wraps a lack of resources in ErrFull, so that the work is retried.
func markTransient(err error) error {
	switch errno, _ := errors.AsType[syscall.Errno](err); errno {
	case syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM:
		return fmt.Errorf("%w: %w", fault.ErrFull, err)
	}
	return err
}
