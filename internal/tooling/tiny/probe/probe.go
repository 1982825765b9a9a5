// Package probe is what package tiny links into its program, so that a test can observe and steer it.
package probe

import (
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
)

const (
	// CollectSignal makes the process collect its garbage, so that its metrics show the live heap.
	CollectSignal = syscall.SIGUSR1

	// shortBytes is less than a node wants to have free, and enough for its stores to go on.
	shortBytes = 400 << 20
)

var taken sync.Map

// LogLine returns the line that reports a path.
func LogLine(path string) string { return "path taken: " + path + "\n" }

// Take reports a path on standard error, once.
func Take(path string) {
	if _, reported := taken.LoadOrStore(path, true); !reported {
		fmt.Fprint(os.Stderr, LogLine(path))
	}
}

// ShortDiskFile returns the file whose presence makes the disk of a data directory seem short.
func ShortDiskFile(dataDir string) string { return dataDir + ".short" }

// FreeSpace returns the free bytes that a node is to see instead of the measured ones.
func FreeSpace(dataDir string, measured int64) int64 {
	if _, err := os.Stat(ShortDiskFile(dataDir)); err == nil {
		return shortBytes
	}
	return measured
}

// CollectOnSignal handles CollectSignal for the life of the process.
func CollectOnSignal() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, CollectSignal)
	go func() {
		for range signals {
			runtime.GC()
			runtime.GC() // a sync.Pool keeps its items for one collection
		}
	}()
}
