package pubsub

import (
	"os"
	"sync"
	"sync/atomic"

	"shardkv/internal/base/durable"
)

// marker is an empty file that stands in for the witnesses while none answers. It tells
// the node's next process that acknowledged messages may not have arrived.
type marker struct {
	path string     // "" if there is no disk
	mu   sync.Mutex // orders the changes of the file
	set  atomic.Bool
}

// SetMarker names the marker's file. It is called before the first Publish.
func (b *Broker) SetMarker(path string) {
	b.marker.path = path
	if _, err := os.Stat(path); err == nil {
		b.marker.set.Store(true)
		b.mu.Lock()
		defer b.mu.Unlock()
		b.publications++ // Every node then counts as left out, and is told so.
	}
}

// write is repeated at every tick, so it succeeds once a full disk has room.
func (m *marker) write() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.path != "" && !m.set.Load() {
		m.set.Store(durable.WriteFile(m.path, nil) == nil)
	}
}

// clearMarker removes the file unless a peer is behind.
func (b *Broker) clearMarker() {
	m := &b.marker
	if !m.mu.TryLock() { // The next tick tries again.
		return
	}
	defer m.mu.Unlock()
	b.mu.Lock()
	behind := false
	for _, o := range b.outboxes {
		behind = behind || o.behind
	}
	b.mu.Unlock()
	if !behind {
		m.set.Store(false)
		_ = os.Remove(m.path) // A file that stays only disconnects subscribers once more.
	}
}
