// Package standby has the rules by which a cluster is closed, applies restore points and opens again.
// Each shard stores a State, and replaces it only by compare-and-swap on its term. All decisions are
// functions of the states of all shards, so any step can be interrupted and decided again.
//
// It is pure, and knows nothing of keys or of how points are stored. DESIGN.md has the protocol.
package standby

import (
	"math"

	"shardkv/internal/wire"
)

// Role is what a shard does. Its numbers are part of the log's format.
type Role uint8

// All roles but Primary are closed to clients.
const (
	Primary     Role = iota
	Demoted          // it has writes that a final point has yet to save
	Standby          // it applies points
	Promoting        // it applies points for a promotion, and `backup follow` keeps away
	Deposed          // it has writes that no point has, and another cluster owns the destination
	Unconfirmed      // it was open when the whole cluster went down, and a standby may have taken over; since cluster version 9
	roles
)

// Registration names the destination at which a primary's standby has registered. It exists from cluster version 9 on.
type Registration uint64

const (
	// Unregistered is that of a cluster without a standby.
	Unregistered Registration = 0
	// RegistrationBits is how many a Registration may have.
	RegistrationBits = 48
)

// Point names a restore point. The zero value is none.
type Point struct {
	Number  int64  `json:"number"`
	ID      string `json:"id"`
	Time    int64  `json:"time"`    // ms since the Unix epoch
	Cluster string `json:"cluster"` // that has saved it
}

// Run is the application of the consecutive points from First to Target.
type Run struct {
	First  int64 `json:"first"`
	Target Point `json:"target"`
	Reload bool  `json:"reload"` // First is a full point
}

// State is that of one shard. The zero value is open, and has never been closed.
type State struct {
	Role Role   `json:"role,omitzero"`
	Term uint64 `json:"term,omitzero"` // rises with each change
	// Point is the last that the shard has applied whole. A primary keeps the one at which it opened.
	Point Point `json:"point,omitzero"`
	// Run is under way, and Steps of it are done. A Demoted shard has its final point as the Target.
	Run   Run `json:"run,omitzero"`
	Steps int `json:"steps,omitzero"`
	// Stale says that the shard has applied its points by a wrong clock, and needs a reload.
	// It exists from cluster version 9 on.
	Stale bool `json:"stale,omitzero"`

	Registration Registration `json:"registration,omitzero"`
}

// Closed says whether the shard refuses clients.
func (s State) Closed() bool { return s.Role != Primary }

// Applies says whether the shard takes the records of a term.
func (s State) Applies(term uint64) bool { return s.follows() && s.Term == term }

func (s State) follows() bool { return s.Role == Standby || s.Role == Promoting }

// UnconfirmedTime takes the place of a point's time in the reports of nodes.
const UnconfirmedTime = -1

// PointTime returns the time of the point that a closed shard holds whole, or 0, or UnconfirmedTime.
func (s State) PointTime() int64 {
	if s.Role == Unconfirmed {
		return UnconfirmedTime
	}
	if !s.follows() {
		return 0
	}
	return s.Point.Time
}

// recoveryTerms is more terms than a recovery can undo.
const recoveryTerms = 1 << 32

// Recovered returns the state after a recovery, which may have lost acknowledged records. It raises the term
// to an odd number. Senders use only even terms, so the shard refuses their records, and they send the lost
// ones again.
func (s State) Recovered() State {
	s.Term = (s.Term + recoveryTerms) | 1
	return s
}

// NeedsTerms says whether the state exists only from cluster version 9 on.
func (s State) NeedsTerms() bool { return s.Role == Unconfirmed || s.HasStandby() }

// HasStandby says whether one has registered.
func (s State) HasStandby() bool { return s.Registration != Unregistered }

// OpenWithStandby says whether the shard must close after the whole cluster was down.
func (s State) OpenWithStandby() bool { return !s.Closed() && s.HasStandby() }

// Unconfirm closes such a shard.
func (s State) Unconfirm() State {
	s.Role = Unconfirmed
	return s.Recovered()
}

// MarkStale returns the state after the cluster's clocks were corrected. It ends the present run,
// and keeps the record of what the shard holds.
func (s State) MarkStale() State {
	s.Stale = true
	s.Steps = 0
	return s.Recovered()
}

// The flags of an encoded State.
const (
	flagReload = 1 << iota
	flagStale
	flagRegistration // the unit of a Registration
)

// Append appends the encoding of s.
func (s State) Append(b []byte) []byte {
	b = wire.AppendUvarints(b, uint64(s.Role), s.Term, uint64(s.Run.First), uint64(s.Steps))
	flags := flagRegistration * uint64(s.Registration)
	if s.Run.Reload {
		flags |= flagReload
	}
	if s.Stale {
		flags |= flagStale
	}
	return wire.AppendUvarints(s.Run.Target.append(s.Point.append(b)), flags)
}

// ReadState reads what Append wrote.
func ReadState(r *wire.Reader) (s State) {
	s.Role = Role(r.Int(int(roles - 1)))
	s.Term = r.Uvarint()
	s.Run.First = int64(r.Int(math.MaxInt))
	s.Steps = r.Int(math.MaxInt)
	s.Point = readPoint(r)
	s.Run.Target = readPoint(r)
	flags := r.Int(flagRegistration<<RegistrationBits - 1)
	s.Registration = Registration(flags / flagRegistration)
	s.Run.Reload = flags&flagReload != 0
	s.Stale = flags&flagStale != 0
	return s
}

// maxID bounds the bytes of the ids of a point and of a cluster.
const maxID = 128

func (p Point) append(b []byte) []byte {
	b = wire.AppendUvarints(b, uint64(p.Number), uint64(p.Time))
	return wire.AppendString(wire.AppendString(b, p.ID), p.Cluster)
}

func readPoint(r *wire.Reader) Point {
	p := Point{Number: int64(r.Int(math.MaxInt)), Time: int64(r.Int(math.MaxInt)), ID: r.String(), Cluster: r.String()}
	if max(len(p.ID), len(p.Cluster)) > maxID {
		r.Fail("the id of a point or its cluster has more than %d bytes", maxID)
	}
	return p
}
