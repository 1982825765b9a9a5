// Package logtime relates log time, which never goes back, to the hosts' clocks, which may.
// Times are ms since the Unix epoch. group/DESIGN.md explains the rules.
//
// It is pure: no clock, network, disk or goroutine.
package logtime

import (
	"cmp"
	"encoding/binary"
	"math"

	"shardkv/internal/wire"
)

// MaxSkew is by how many ms a leader's clock may differ from the others. Log time can be
// that far off without any correction, so only larger distances change the offset.
const MaxSkew = 10_000

// Offset is how far log time is ahead of the clocks. It is the same in the whole cluster.
// The zero value is that of a cluster whose clocks were never set back.
type Offset struct {
	Num    uint64 // counts the changes
	Millis int64  // never negative
}

// ToLog converts a client's absolute time to log time. Zero and negative times mean
// "none" or "long ago", and stay as they are.
func (o Offset) ToLog(wall int64) int64 {
	if wall <= 0 {
		return wall
	}
	return wall + min(o.Millis, math.MaxInt64-wall)
}

// ToWall is the inverse of ToLog.
func (o Offset) ToWall(log int64) int64 {
	if log <= 0 || log == math.MaxInt64 {
		return log
	}
	return max(1, log-o.Millis)
}

// Replaces says whether o is newer than old. Several nodes may notice a correction
// at once, so their slightly different results are ordered too.
func (o Offset) Replaces(old Offset) bool {
	return cmp.Or(cmp.Compare(o.Num, old.Num), cmp.Compare(o.Millis, old.Millis)) > 0
}

// Corrected returns the offset for a moment at which log time and the clocks show these times.
func (o Offset) Corrected(log, wall int64) Offset {
	ahead := log - wall
	if ahead <= MaxSkew/2 {
		ahead = 0
	}
	if max(ahead-o.Millis, o.Millis-ahead) <= MaxSkew {
		return o
	}
	return Offset{Num: o.Num + 1, Millis: ahead}
}

// Append appends the encoding of o.
func (o Offset) Append(b []byte) []byte { return wire.AppendUvarints(b, o.Num, uint64(o.Millis)) }

// ReadOffset reads what Append wrote.
func ReadOffset(r *wire.Reader) Offset {
	return Offset{Num: r.Uvarint(), Millis: int64(r.Int(math.MaxInt))}
}

// Latest is the highest log time and the newest offset that are known of a cluster.
type Latest struct {
	Time   int64 // 0 below cluster version 9
	Offset Offset
}

// Merge returns what l and other know together.
func (l Latest) Merge(other Latest) Latest {
	l.Time = max(l.Time, other.Time)
	if other.Offset.Replaces(l.Offset) {
		l.Offset = other.Offset
	}
	return l
}

// ordinaryStop is the longest stop, in ms, that always counts in full.
const ordinaryStop = 24 * 60 * 60 * 1000

// Resume returns the log time at which a cluster goes on after a stop, given its clocks.
//
// The clocks may have been set forward again meanwhile, which looks like a long stop. Keeping
// the offset would then expire keys early, by years perhaps. But giving it up makes all keys
// live longer. So it is kept after an ordinary stop, and after a longer one if that gives the
// result nearer to the last log time.
func (l Latest) Resume(wall int64) int64 {
	stop := l.Offset.ToLog(wall) - l.Time
	if stop <= max(ordinaryStop, l.Offset.Millis/2) {
		wall = l.Offset.ToLog(wall)
	}
	return max(wall, l.Time)
}

// Append appends the encoding of l.
func (l Latest) Append(b []byte) []byte { return l.Offset.Append(binary.AppendVarint(b, l.Time)) }

// ReadLatest reads what Append wrote.
func ReadLatest(r *wire.Reader) Latest { return Latest{Time: r.Varint(), Offset: ReadOffset(r)} }
