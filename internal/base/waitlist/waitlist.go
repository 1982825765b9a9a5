// Package waitlist is a queue of requests whose clients may hang up.
//
// It serves the oldest first. If the wait outlasts the clients' timeout, that order would serve each
// request just as its client leaves, and nobody would get a reply. So a hang-up lets some requests go first
// that have waited for less than half as long as that client did.
package waitlist

import (
	"container/list"
	"time"
)

const (
	// passesPerHangUp is how many requests may pass older ones for each hang-up. It is high enough to
	// waste little work on clients that leave, and low enough for a stray hang-up to starve nobody.
	passesPerHangUp = 16
	// The clients' patience falls to that of any hang-up at once, and rises by this part with each longer wait.
	patienceRise = 64
)

// List is a queue. The zero value is empty. It is not safe for concurrent use.
type List[T any] struct {
	entries  list.List     // of entry[T], the oldest first
	young    *list.Element // Those before it have waited too long. It is nil if all have.
	patience time.Duration // how long the clients wait
	passes   int
}

type entry[T any] struct {
	item  T
	since time.Time
}

// Place is where an item waits.
type Place struct{ element *list.Element }

// Len returns the number of items.
func (l *List[T]) Len() int { return l.entries.Len() }

// Push adds an item that begins to wait now.
func (l *List[T]) Push(item T) Place {
	element := l.entries.PushBack(entry[T]{item, time.Now()})
	if l.young == nil {
		l.young = element
	}
	return Place{element}
}

// PushBegun is Push for the next part of work that has begun. While clients hang up it goes first, or
// the parts so far would be wasted. At other times it does not, so that endless work starves nobody.
func (l *List[T]) PushBegun(item T) Place {
	place := l.Push(item)
	if l.passes > 0 {
		l.entries.MoveBefore(place.element, l.young)
		l.young = place.element
	}
	return place
}

// Pop removes the item that is to be served next. The list must not be empty.
func (l *List[T]) Pop() T {
	next := l.entries.Front()
	if l.passes > 0 {
		l.passes--
		next = l.firstYoung()
	}
	l.Remove(Place{next})
	return next.Value.(entry[T]).item
}

// firstYoung returns the oldest entry that can be answered in time, or else the newest.
func (l *List[T]) firstYoung() *list.Element {
	for ; l.young != nil; l.young = l.young.Next() {
		if time.Since(l.young.Value.(entry[T]).since) <= l.patience/2 {
			return l.young
		}
	}
	return l.entries.Back()
}

// Remove takes an item out, and says whether it was still there.
func (l *List[T]) Remove(p Place) bool {
	if p.element == l.young {
		l.young = p.element.Next()
	}
	before := l.entries.Len()
	l.entries.Remove(p.element)
	if l.entries.Len() == 0 {
		l.passes = 0
	}
	return l.entries.Len() < before
}

// NoteHangUp says that the client of an item has left, whether or not the item still waits.
func (l *List[T]) NoteHangUp(p Place) {
	waited := time.Since(p.element.Value.(entry[T]).since)
	if l.passes == 0 {
		l.patience = waited
	}
	l.patience = min(l.patience+l.patience/patienceRise, waited)
	// Clients that began together hang up together, so the passes must last while the queue drains.
	if l.passes < l.entries.Len() {
		l.passes += passesPerHangUp
	}
}
