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
	// passesLast bridges the pause between the hang-ups of clients that began together.
	passesLast = 5 * time.Second
)

// List is a queue. The zero value is empty. It is not safe for concurrent use.
type List[T any] struct {
	entries  list.List     // of *entry[T], the oldest first
	young    *list.Element // Those before it have waited too long. It is nil if all have.
	patience time.Duration // how long an item has waited here when that was too long
	passes   int
	hungUpAt time.Time // the last client
}

type entry[T any] struct {
	item   T
	since  time.Time
	waited time.Duration // is set when it leaves the list
}

// Place is where an item waits.
type Place struct{ element *list.Element }

// Len returns the number of items.
func (l *List[T]) Len() int { return l.entries.Len() }

// Push adds an item that begins to wait now.
func (l *List[T]) Push(item T) Place {
	element := l.entries.PushBack(&entry[T]{item: item, since: time.Now()})
	if l.young == nil {
		l.young = element
	}
	return Place{element}
}

// PushBegun is Push for the next part of work that has begun. While clients hang up it goes first, or
// the parts so far would be wasted. At other times it does not, so that endless work starves nobody.
func (l *List[T]) PushBegun(item T) Place {
	place := l.Push(item)
	if l.mayPass() {
		l.entries.MoveBefore(place.element, l.young)
		l.young = place.element
	}
	return place
}

// Pop removes the item that is to be served next. The list must not be empty.
func (l *List[T]) Pop() T {
	next := l.entries.Front()
	if l.mayPass() {
		l.passes--
		next = l.firstYoung()
	}
	l.Remove(Place{next})
	return next.Value.(*entry[T]).item
}

func (l *List[T]) mayPass() bool { return l.passes > 0 && time.Since(l.hungUpAt) < passesLast }

// firstYoung returns the oldest entry that can be answered in time, or else the newest.
func (l *List[T]) firstYoung() *list.Element {
	for ; l.young != nil; l.young = l.young.Next() {
		if time.Since(l.young.Value.(*entry[T]).since) <= l.patience/2 {
			return l.young
		}
	}
	return l.entries.Back()
}

// PassOver says whether an item should be refused, since younger ones go first and its client may be about to hang up.
// A refusal costs far less than a new connection with TLS. It uses up a pass, so a stray hang-up causes few.
func (l *List[T]) PassOver(p Place) bool {
	waited := time.Since(p.element.Value.(*entry[T]).since)
	if !l.mayPass() || waited <= l.patience/2 || waited > 2*l.patience {
		return false
	}
	l.passes--
	return true
}

// Remove takes an item out, and says whether it was still there.
func (l *List[T]) Remove(p Place) bool {
	if p.element == l.young {
		l.young = p.element.Next()
	}
	before := l.entries.Len()
	l.entries.Remove(p.element)
	if l.entries.Len() == before {
		return false
	}
	e := p.element.Value.(*entry[T])
	e.waited = time.Since(e.since)
	return true
}

// NoteHangUp says that the client of an item has left. The item has been removed, or was served too late.
func (l *List[T]) NoteHangUp(p Place) {
	waited := p.element.Value.(*entry[T]).waited
	if !l.mayPass() {
		l.passes = 0
		l.patience = waited
	}
	l.patience = min(l.patience+max(l.patience/patienceRise, time.Millisecond), waited)
	l.passes += passesPerHangUp
	l.hungUpAt = time.Now()
}
