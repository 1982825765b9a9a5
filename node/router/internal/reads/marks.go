package reads

import (
	"shardkv/internal/shard"
	"shardkv/internal/wave"
)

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
