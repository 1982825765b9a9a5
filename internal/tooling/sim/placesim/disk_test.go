package placesim

import (
	"shardkv/internal/diskspace"
	"shardkv/internal/shard"
)

// disk is a host's file system. What the replicas take follows from the shards of their groups.
type disk struct {
	size    int64
	foreign int64 // taken by other programs
	garbage int64 // of shards that have left and are not yet reclaimed
	refuses bool  // it takes no snapshot, although it reports room
}

// newDisk returns a disk that is huge, or one that all the data fills by a third or two thirds.
func (w *world) newDisk() disk {
	var data int64
	for _, l := range w.loads {
		data += l.Bytes
	}
	if !w.smallDisks {
		return disk{size: 1 << 40}
	}
	return disk{size: 2*diskspace.Reserve + data*3/(1+w.rng.Int64N(2))}
}

func (w *world) groupBytes(gid shard.GID) int64 { return w.bytesOf(gid, w.holder) }

func (w *world) bytesOf(gid shard.GID, owners []shard.GID) (bytes int64) {
	for id, owner := range owners {
		if owner == gid && gid != 0 {
			bytes += w.loads[id].Bytes
		}
	}
	return bytes
}

func (w *world) free(h *host) int64 {
	free := h.disk.size - h.disk.foreign - h.disk.garbage
	for gid, r := range h.replicas {
		if r.filled {
			free -= w.groupBytes(gid)
		}
	}
	return max(free, 0)
}

func (w *world) short(h *host) bool { return w.free(h) < diskspace.Reserve }

// fillDisk has another program leave a host short of space, or nearly so.
func (w *world) fillDisk(h *host) {
	w.note("disk filled", h.name)
	h.disk.foreign += max(0, w.free(h)-w.rng.Int64N(2*diskspace.Reserve))
}

// replicate sends a server what it lacks. An empty replica takes a snapshot by the receiver's rule.
func (w *world) replicate(g *group, s *server) {
	r := s.replica(g)
	r.epoch = 1
	if !r.filled && g.gid != 0 && (s.host.disk.refuses || w.free(s.host) < diskspace.ForCopy(w.groupBytes(g.gid))) {
		w.note("snapshot refused", s.host.name, g.gid)
		s.stalled++
		return
	}
	r.filled = true
	s.stalled = 0
	s.lag = max(0, s.lag-1)
}

// refusesData says whether a voter's short disk keeps a group from taking writes and shards.
func (w *world) refusesData(g *group) bool {
	return g.count(func(s *server) bool { return s.voter && g.reaches(s) && w.short(s.host) }) > 0
}

// fillOneDisk lets a cluster at rest lose nearly all of one disk for good, if the other hosts
// can hold everything. It must come to rest again, with every group taking writes.
func (w *world) fillOneDisk() {
	var hosts []*host
	for _, h := range w.hosts {
		if h.up && !h.Auto {
			return
		}
		if h.up {
			hosts = append(hosts, h)
		}
	}
	if len(hosts) <= w.voters || len(w.groups)-1 > w.maxReplicas {
		return
	}
	w.fillDisk(hosts[w.rng.IntN(len(hosts))])
	w.changed = w.now
	w.converge()
	w.note("rest with a full disk")
	for _, gid := range w.gids()[1:] {
		if w.refusesData(w.groups[gid]) {
			w.fail("DISK: group %d rests on a short disk", gid)
		}
	}
}
