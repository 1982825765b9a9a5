package sstable

import (
	"bytes"
	"os"
	"time"

	"github.com/dgraph-io/badger/v4/table"

	"shardkv/internal/base/durable"
)

// fileWriter writes a table file. It buffers until it knows whether the table
// is large enough for a recycled file.
type fileWriter struct {
	dir      *Dir
	expect   int64 // estimated final size
	throttle func(worked time.Duration) error

	head  bytes.Buffer
	file  *os.File
	out   *durable.Writer
	bytes int64
}

func (w *fileWriter) Write(p []byte) (int, error) {
	if w.bytes += int64(len(p)); w.file == nil && w.bytes < minRecycled {
		return w.head.Write(p)
	}
	if err := w.open(); err != nil {
		return 0, err
	}
	return w.out.Write(p)
}

func (w *fileWriter) open() error {
	if w.file != nil {
		return nil
	}
	path, flags := table.NewFilename(w.dir.lastID.Add(1), w.dir.path), os.O_RDWR
	if w.bytes < minRecycled || !w.dir.reuse(path, w.expect) {
		flags |= os.O_CREATE | os.O_EXCL
	}
	file, err := os.OpenFile(path, flags, 0o644)
	if err != nil {
		_ = os.Remove(path) // a recycled file, if any; else the next start removes it
		return err
	}
	w.file, w.out = file, durable.NewWriter(file, w.throttle)
	_, err = w.head.WriteTo(w.out)
	return err
}

// sync cuts off the old tail of a recycled file and syncs it.
func (w *fileWriter) sync() error {
	if err := w.open(); err != nil {
		return err
	}
	err := durable.Shrink(w.file, w.bytes, func(worked time.Duration) {
		if w.throttle != nil {
			_ = w.throttle(worked) // an error forbids writing, not freeing
		}
	})
	if err != nil {
		return err
	}
	return w.out.Sync()
}
