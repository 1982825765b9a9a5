package main

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sort"

	"shardkv/internal/tooling/harness"
)

// diskMeter follows the files in the nodes' data directories. Logs and tables are only appended to,
// so their growth is what was written. The kernel's own count is no use here: for a small append it
// adds anything from 4 to 256 KiB, depending on the state of the page cache.
type diskMeter struct {
	nodes []*harness.Node
	sizes map[string]int64 // by path, at the last scan

	written, left int64
}

// scan must be called often enough to see each file before a compaction deletes it.
func (m *diskMeter) scan() error {
	sizes := map[string]int64{}
	visit := func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			sizes[path], err = usedBy(path)
		}
		if errors.Is(err, fs.ErrNotExist) { // The node has just deleted it.
			return nil
		}
		return err
	}
	for _, n := range m.nodes {
		if err := filepath.WalkDir(n.Dir, visit); err != nil {
			return err
		}
	}
	m.left = 0
	for path, size := range sizes {
		m.written += max(0, size-m.sizes[path])
		m.left += size
	}
	m.sizes = sizes
	return nil
}

// usedBy returns a file's size without the zeros at its end. A log reserves megabytes at a time,
// which would hide what a few thousand operations add. No workload stores a block of zeros.
func usedBy(path string) (int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	block := make([]byte, 4096)
	unused := func(offset int) bool {
		n, _ := f.ReadAt(block, int64(offset)) // The last block is short.
		return bytes.Count(block[:n], []byte{0}) == n
	}
	if size := info.Size(); size == 0 || !unused(int(size-1)) {
		return size, nil
	}
	return int64(sort.Search(int(info.Size()), unused)), nil
}
