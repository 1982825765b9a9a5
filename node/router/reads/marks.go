package reads

import (
	"shardkv/internal/shard"
	"shardkv/internal/wave"
)

// A mark is a position in a replica's history of writes, and every answer in a wave has the latest one.
// Marks let a wave.SpanningRead see several groups at one instant, without locks or clocks.
//
// Before it sends any part, the connection takes the newest mark that this node has of each group.
// A leader answers a part only if its keys are not locked for writing, and have not changed since the
// mark. Each mark is older than the moment of sending, and each read is later. So if all parts are
// answered, all keys had those values at that moment.
//
// An old mark is therefore safe, and only makes a refusal more likely. The refusal brings a new mark
// for the next try. Each replica has a history of its own, so marked reads go only to the leader.

// NewestMark returns the latest mark that an answer of a group had.
func (set *Set) NewestMark(gid shard.GID) wave.Mark {
	l := &set.outbox(gid).leader
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mark.Replica == 0 {
		return wave.NoMark
	}
	return l.mark
}

func (l *leaderState) noteMark(mark wave.Mark) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if mark.Replica != l.mark.Replica || mark.Writes > l.mark.Writes {
		l.mark = mark
	}
}
