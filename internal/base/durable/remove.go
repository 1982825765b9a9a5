package durable

import (
	"errors"
	"os"
	"time"
)

// freeStep is how many bytes of a large file are given back at once. A file system may tell
// the disk of each freed block (mount option discard), and other files' syncs wait for that:
// 340 ms for a file of 340 MiB.
const freeStep = 1 << 20

// Remove removes a large file that nobody reads any more: its name at once, and then its
// blocks, as Free does. The directory is the caller's to sync.
func Remove(path string, after func(worked time.Duration)) error {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil { // for want of a descriptor, perhaps
		return os.Remove(path)
	}
	if err := os.Remove(path); err != nil {
		return errors.Join(err, f.Close())
	}
	return Free(f, after)
}

// Free closes a large file that has no name and no other reader, and gives its blocks back a
// step at a time, as RocksDB's DeleteScheduler does. After each step it calls after with the
// time that the step took.
func Free(f *os.File, after func(worked time.Duration)) error {
	_ = Shrink(f, 0, after) // Close frees the rest
	return f.Close()
}

// Shrink cuts off what a file has beyond a size, in such steps.
func Shrink(f *os.File, size int64, after func(worked time.Duration)) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	for end := info.Size(); end > size && err == nil; {
		// Whole steps stay: the end of a block that is cut would have to be written.
		end = max(size, (end-1)/freeStep*freeStep)
		begun := time.Now()
		if err = f.Truncate(end); err == nil && end > size {
			after(time.Since(begun))
		}
	}
	return err
}
