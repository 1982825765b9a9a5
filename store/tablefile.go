package store

import (
	"bytes"
	"errors"
	"os"
	"time"

	"shardkv/internal/durable"
)

// tableFile is the file of a table while that is written. It is made once the table is known
// to be worth a spare, or ends.
type tableFile struct {
	db     *database
	expect int64                            // bytes that the table may come to have
	after  func(worked time.Duration) error // see durable.NewWriter

	head  bytes.Buffer // what was written while there was no file
	file  *os.File
	out   *durable.Writer
	bytes int64
}

// Write implements io.Writer.
func (f *tableFile) Write(p []byte) (int, error) {
	if f.bytes += int64(len(p)); f.file == nil && f.bytes < worthSpare {
		return f.head.Write(p)
	}
	if err := f.create(); err != nil {
		return 0, err
	}
	return f.out.Write(p)
}

// create makes the file, unless there is one.
func (f *tableFile) create() error {
	if f.file != nil {
		return nil
	}
	path, flags := tablePath(f.db.dir, reserveFileID(controllerOf(f.db.bdb))), os.O_RDWR
	if f.bytes < worthSpare || !f.db.spares.reuse(path, f.expect) {
		flags |= os.O_CREATE | os.O_EXCL
	}
	file, err := os.OpenFile(path, flags, 0o644)
	if err != nil {
		_ = os.Remove(path) // a spare, if anything; else Badger does so at the next start
		return err
	}
	f.file, f.out = file, durable.NewWriter(file, f.after)
	_, err = f.head.WriteTo(f.out)
	return err
}

// sync puts the file on stable storage, without what a spare had behind the table.
func (f *tableFile) sync() error {
	if err := f.create(); err != nil {
		return err
	}
	rest := func(worked time.Duration) {
		if f.after != nil {
			_ = f.after(worked) // it refuses to write more, not to free
		}
	}
	if err := durable.Shrink(f.file, f.bytes, rest); err != nil {
		return err
	}
	return f.out.Sync()
}

// remove leaves no file.
func (f *tableFile) remove() error {
	if f.file == nil {
		return nil
	}
	return errors.Join(f.file.Close(), os.Remove(f.file.Name()))
}
