// Package pins keeps views of the store open between the calls of another node. That node may
// die, and a view holds memory and disk space, so a pin that is not used expires.
package pins

import (
	"sync"
	"time"
)

// Table holds pins by key. It closes each once, unless it is taken, and never under its lock,
// since closing may wait for a reader. The zero value is an empty table.
type Table[K comparable, V interface{ Close() }] struct {
	mu      sync.Mutex
	entries map[K]entry[V]
	closed  bool
}

type entry[V any] struct {
	pin   V
	idle  time.Duration
	timer *time.Timer
}

// Limits are the conditions under which a pin is added.
type Limits[K any] struct {
	Idle   time.Duration // the pin expires after so long without Renew
	Max    int           // pins in the table, including the new one
	Counts func(K) bool  // which pins count towards Max; nil means all
}

// Add takes over a pin. If the table is full or closed, or has the key, it closes the pin and
// returns false.
func (t *Table[K, V]) Add(key K, pin V, limits Limits[K]) bool {
	t.mu.Lock()
	if !t.admits(key, limits) {
		t.mu.Unlock()
		pin.Close()
		return false
	}
	defer t.mu.Unlock()
	if t.entries == nil {
		t.entries = map[K]entry[V]{}
	}
	timer := time.AfterFunc(limits.Idle, func() { t.Remove(key) })
	t.entries[key] = entry[V]{pin, limits.Idle, timer}
	return true
}

func (t *Table[K, V]) admits(key K, limits Limits[K]) bool {
	n := 0
	for other := range t.entries {
		if limits.Counts == nil || limits.Counts(other) {
			n++
		}
	}
	_, exists := t.entries[key]
	return !t.closed && !exists && n < limits.Max
}

// Renew returns a pin and restarts its idle time.
func (t *Table[K, V]) Renew(key K) (pin V, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, ok := t.entries[key]
	if ok {
		e.timer.Reset(e.idle)
	}
	return e.pin, ok
}

// All returns the present pins without renewing them.
func (t *Table[K, V]) All() map[K]V {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(map[K]V, len(t.entries))
	for key, e := range t.entries {
		all[key] = e.pin
	}
	return all
}

// Take removes a pin and returns it. The caller must close it.
func (t *Table[K, V]) Take(key K) (pin V, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e, ok := t.entries[key]
	if ok {
		e.timer.Stop()
		delete(t.entries, key)
	}
	return e.pin, ok
}

// Remove closes a pin, if the table has it.
func (t *Table[K, V]) Remove(key K) {
	if pin, ok := t.Take(key); ok {
		pin.Close()
	}
}

// Close closes all pins and refuses further ones.
func (t *Table[K, V]) Close() {
	t.mu.Lock()
	entries := t.entries
	t.entries = nil
	t.closed = true
	t.mu.Unlock()
	for _, e := range entries {
		e.timer.Stop()
		e.pin.Close()
	}
}
