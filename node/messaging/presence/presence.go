// Package presence decides when a count of subscribers may leave out a silent node. It is pure:
// times are arguments, in milliseconds of each node's own monotonic clock.
//
// Programs take locks by counting subscribers, so a node may be left out only once its
// subscribers are certain to lose their connections. Two rules ensure that:
//
//   - A node closes them when it has been paused, or without a quorum, for CloseAfter.
//   - A node leaves out another after OmitAfter of silence, during which it had a quorum itself.
//
// A node that has closed them without a quorum does so again when it has one, since the others may have left it out.
// At most one side of a partition has a quorum. A node that has just started need not watch
// the silence itself, if all live nodes have done so.
package presence

import (
	"maps"
	"slices"
)

const (
	// ObserveEvery is the longest time between two views of a node that runs.
	ObserveEvery = 500
	// CloseAfter outlasts elections and short pauses.
	CloseAfter = 10_000
	// OmitAfter leaves the silent node time to notice that it has lost its quorum.
	OmitAfter = 18_000
)

// View is what a node knows of the others at one moment.
type View struct {
	Known  []string // node ids
	Live   []string // those of them that gossip or this node hears
	Quorum bool
}

// Roster is one node's record of the others. Its clock begins at 0.
type Roster struct {
	silence  map[string]int64 // by node id
	stopped  map[string]int64 // when a node said that it has closed its connections
	unheard  map[string]bool  // the nodes that have been silent since this one started
	viewedAt int64
	safeAt   int64 // when this node last had a quorum, or no subscribers
	informed bool
	cutOff   bool // it has closed its subscribers, and has had no quorum since
}

// New returns the Roster of a node that starts.
func New() *Roster {
	return &Roster{silence: map[string]int64{}, stopped: map[string]int64{}, unheard: map[string]bool{}}
}

// Observe takes in a view, and says whether this node must close its subscribers' connections.
func (r *Roster) Observe(v View, now int64) (closeSubscribers bool) {
	closeSubscribers = now-r.safeAt >= CloseAfter
	if v.Quorum || closeSubscribers {
		r.safeAt = now
	}
	r.informed = r.informed || v.Quorum
	watched := min(now-r.viewedAt, 2*ObserveEvery) // A pause of this node says nothing of the others.
	r.viewedAt = now
	for _, node := range slices.Sorted(maps.Keys(r.silence)) {
		switch {
		case closeSubscribers: // The node may have returned meanwhile.
			r.Heard(node)
		case r.silence[node] >= OmitAfter && !slices.Contains(v.Known, node):
			delete(r.silence, node)
			delete(r.stopped, node)
			delete(r.unheard, node)
		case v.Quorum:
			r.silence[node] += watched
		}
	}
	for _, node := range v.Known {
		if _, listed := r.silence[node]; !listed {
			r.silence[node] = 0
			r.unheard[node] = true
		}
	}
	for _, node := range v.Live {
		// A node seems live for some seconds after it has stopped.
		if at, stopped := r.stopped[node]; !stopped || now-at >= CloseAfter {
			r.Heard(node)
		}
	}
	returned := r.cutOff && v.Quorum
	r.cutOff = r.informed && !v.Quorum && (r.cutOff || closeSubscribers)
	return closeSubscribers || returned
}

// Heard notes that a node runs, and may have subscribers.
func (r *Roster) Heard(node string) {
	r.silence[node] = 0
	delete(r.stopped, node)
	delete(r.unheard, node)
}

// Stopped notes that a node has closed all its connections. It announces its next subscriber.
func (r *Roster) Stopped(node string, now int64) {
	r.silence[node] = 0
	r.stopped[node] = now
}

// Expected returns the nodes that a count must include. informed is false
// until this node has had a quorum, since it may not know them all before.
func (r *Roster) Expected() (nodes []string, informed bool) {
	for _, node := range slices.Sorted(maps.Keys(r.silence)) {
		if _, stopped := r.stopped[node]; !stopped && r.silence[node] < OmitAfter {
			nodes = append(nodes, node)
		}
	}
	return nodes, r.informed
}

// Unheard returns the expected nodes that have been silent since this one started.
func (r *Roster) Unheard() []string {
	nodes, informed := r.Expected()
	if !informed {
		return nil
	}
	return slices.DeleteFunc(nodes, func(node string) bool { return !r.unheard[node] })
}

// Omit leaves out a node that no live node expects, unless it has been heard meanwhile.
func (r *Roster) Omit(node string) {
	if r.unheard[node] {
		r.silence[node] = OmitAfter
	}
}
