package migrate

import "shardkv/internal/shard"

// Kind is what a Task asks for.
type Kind uint8

const (
	NextConfig Kind = iota // ask the ctrler for config Num and propose it
	Pull                   // ask Peer for the chunk that continues Cursor and propose it
	Drop                   // tell Peer to drop its frozen copy, then propose Served
)

var kindNames = [...]string{"next-config", "pull", "drop"}

func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return "unknown"
}

// Task is one piece of work a group owes the world. Doing it twice, or late,
// does no harm: every step that it leads to is checked against the state.
type Task struct {
	Kind   Kind
	Num    uint64    // NextConfig: the config wanted; else the config of the move
	Shard  shard.ID  // Pull, Drop
	Peer   shard.GID // Pull, Drop: the donor
	Epoch  uint64    // Pull, Drop: the donor's
	Cursor Cursor    // Pull: where to go on
}

// Pending derives the work of the group's leader from its state, by shard, but pulls
// that have begun first: they are frozen or keep a journal. A group that is settled owes only
// the next config.
func (s *State) Pending() []Task {
	if s.Repair.Paused() {
		return nil
	}
	var begun, tasks []Task
	settled := true
	for i := range s.Shards {
		h := &s.Shards[i]
		settled = settled && h.Status.Settled()
		switch h.Status {
		case Pulling:
			t := Task{Pull, h.Num, shard.ID(i), h.Peer, h.PeerEpoch, h.Cursor}
			if h.Cursor.Begun() {
				begun = append(begun, t)
			} else {
				tasks = append(tasks, t)
			}
		case GCing:
			tasks = append(tasks, Task{Kind: Drop, Num: h.Num, Shard: shard.ID(i), Peer: h.Peer, Epoch: h.PeerEpoch})
		}
	}
	if settled {
		tasks = append(tasks, Task{Kind: NextConfig, Num: s.Config.Num + 1})
	}
	return append(begun, tasks...)
}
