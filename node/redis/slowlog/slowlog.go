// Package slowlog keeps the most recent slow commands of a node, in bounded memory.
package slowlog

import (
	"bytes"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// The defaults and the limits of an entry are those of Redis.
const (
	defaultThreshold = 10_000 // µs
	defaultCapacity  = 128
	maxWords         = 32
	maxWordBytes     = 128

	// MaxCapacity bounds a log to about 6 MiB.
	MaxCapacity = 1024
)

// Call says who ran a command, when, and for how long.
type Call struct {
	Time       time.Time
	Duration   time.Duration
	Client     net.Addr
	ClientName string
	User       string
}

// Entry is a logged command.
type Entry struct {
	Call
	ID    int64
	Words [][]byte // the name and the arguments, abridged
}

// Log is a ring of entries. It is safe for concurrent use.
type Log struct {
	threshold atomic.Int64

	mu      sync.Mutex
	ring    []Entry // indexed by ID modulo its length
	length  int
	nextID  int64
	slowest slowest
}

// New returns an empty log with the default settings.
func New() *Log {
	l := &Log{ring: make([]Entry, defaultCapacity)}
	l.SetThreshold(defaultThreshold)
	return l
}

// Threshold returns the microseconds from which a command is slow; negative = never.
func (l *Log) Threshold() int64 { return l.threshold.Load() }

// SetThreshold changes Threshold.
func (l *Log) SetThreshold(micros int64) { l.threshold.Store(micros) }

// Slow reports whether a command of this duration belongs in the log. It takes no lock.
func (l *Log) Slow(d time.Duration) bool {
	threshold := l.Threshold()
	return threshold >= 0 && d.Microseconds() >= threshold
}

// Add logs a copy of a command. It reuses the memory of the entry that it
// replaces, because on an overloaded node every command is slow.
func (l *Log) Add(call Call, name string, args [][]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.ring) == 0 {
		return
	}
	e := &l.ring[l.nextID%int64(len(l.ring))]
	e.Call, e.ID = call, l.nextID
	e.setWords(name, args)
	l.slowest.add(e)
	l.nextID++
	l.length = min(l.length+1, len(l.ring))
}

func (e *Entry) clone() Entry {
	c := Entry{e.Call, e.ID, make([][]byte, len(e.Words), maxWords)}
	for i, word := range e.Words {
		c.Words[i] = bytes.Clone(word)
	}
	return c
}

func (e *Entry) setWords(name string, args [][]byte) {
	if e.Words == nil {
		e.Words = make([][]byte, maxWords)
	}
	e.Words = e.Words[:min(1+len(args), maxWords)]
	e.Words[0] = append(e.Words[0][:0], name...)
	for i, arg := range args[:len(e.Words)-1] {
		word := append(e.Words[1+i][:0], arg[:min(len(arg), maxWordBytes)]...)
		if len(arg) > maxWordBytes {
			word = appendMore(word, len(arg)-maxWordBytes, " more bytes)")
		}
		e.Words[1+i] = word
	}
	if last := maxWords - 1; len(args) > last {
		e.Words[last] = appendMore(e.Words[last][:0], len(args)-last+1, " more arguments)")
	}
}

func appendMore(b []byte, n int, suffix string) []byte {
	return append(strconv.AppendInt(append(b, "... ("...), int64(n), 10), suffix...)
}

// Newest returns copies of up to n entries, the newest first.
func (l *Log) Newest(n int) []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.newest(n)
}

func (l *Log) newest(n int) []Entry {
	entries := make([]Entry, min(n, l.length))
	for i := range entries {
		entries[i] = l.ring[(l.nextID-1-int64(i))%int64(len(l.ring))].clone()
	}
	return entries
}

// Size returns how many entries the log holds, and how many it can hold.
func (l *Log) Size() (length, capacity int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.length, len(l.ring)
}

// SetCapacity makes the log keep the newest n entries, from 0 to MaxCapacity.
func (l *Log) SetCapacity(n int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	kept := l.newest(int(n))
	l.ring, l.length = make([]Entry, n), len(kept)
	for _, e := range kept {
		l.ring[e.ID%n] = e
	}
}

// Reset drops all entries. IDs keep rising.
func (l *Log) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.ring)
	l.slowest = slowest{}
	l.length = 0
}
