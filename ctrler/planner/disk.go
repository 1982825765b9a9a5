package planner

import (
	"cmp"
	"slices"

	"shardkv/internal/diskspace"
)

// A disk's headroom is its free space as a multiple of storage.min_free, so it is short below 1.
// The gaps between these limits keep a replica from going back and forth.
const (
	// Below lowHeadroom, replicas leave for hosts that are left with reliefRatio times as much.
	lowHeadroom, reliefRatio = 1.5, 1.5
	// Evening out leaves a host ampleHeadroom, or at least peerRatio of the emptiest other host's.
	ampleHeadroom, peerRatio = 2, 0.75
	// moveHeadroom is kept for clients' writes while a shard is on a disk twice.
	moveHeadroom = 1.125
)

const (
	// unflushedBytes is about how much of a group may be in memory and in no table yet.
	unflushedBytes = 64 << 20
	// logBytes is about how much a group's log keeps, however much passes through it.
	logBytes = 96 << 20
	// compactionBytes is about how much a store writes before it deletes the tables that it merges.
	compactionBytes = 128 << 20
	// reclaimTime is how long a shard that has moved may still take space at its donor, in ms.
	reclaimTime = 120_000
)

func (h *host) minFree() int64 { return max(h.MinFree, diskspace.Reserve) }

// full says whether a host's disk is so short that replicas on it may stop.
func (h *host) full() bool { return h.Short && h.Free < diskspace.Reserve }

// headroom returns what a host is left with after taking so many bytes.
func (h *host) headroom(bytes int64) float64 {
	free := h.Free
	if h.Short {
		free = min(free, h.minFree())
	}
	return float64(free-bytes) / float64(h.minFree())
}

func (h *host) low() bool { return h.headroom(0) < lowHeadroom }

// diskBytes returns the size of one replica.
func (g *group) diskBytes() int64 {
	if g.Stored == 0 {
		return g.bytes
	}
	return max(g.Stored, min(g.bytes, unflushedBytes))
}

// diskRatio returns the bytes on disk for each byte of a shard. The lowest ratio of any
// group counts, since the others may hold rows that are not yet reclaimed.
func (c *cluster) diskRatio() float64 {
	ratio := 2.0
	for _, g := range c.groups {
		if g.bytes > 0 {
			ratio = min(ratio, float64(g.diskBytes())/float64(g.bytes))
		}
	}
	return ratio
}

// added returns what the target copies to a host if it also gets a replica of g.
func (h *host) added(g *group) int64 {
	if g.has(h, voter) {
		return h.incoming
	}
	return h.incoming + g.diskBytes()
}

// spaceForCopy returns the free bytes with which a host accepts a copy and does not run short.
func (c *cluster) spaceForCopy(h *host, bytes int64) int64 {
	return diskspace.ForCopy(bytes) + h.minFree() - diskspace.Reserve
}

// spaceForMove returns the free bytes with which a host takes shards that need so many at their peak.
func spaceForMove(h *host, from *group, peak int64) int64 {
	if from.leaving {
		return h.minFree() + peak
	}
	spare := int64((moveHeadroom - 1) * float64(h.minFree()))
	if slices.Contains(from.target, h) { // It gets the space back, by a compaction that takes some first.
		spare = max(spare, min(from.diskBytes()/2, compactionBytes))
	}
	return h.minFree() + peak + spare
}

// shortfall is a host that cannot take a shard, and the free bytes that it needs at least.
type shortfall struct {
	host *host // nil if there is none
	need int64
}

// hasRoom says whether a host can take a copy.
func (c *cluster) hasRoom(h *host, g *group) bool {
	return !h.Short && (g.diskBytes() == 0 || h.Free-h.incoming >= c.spaceForCopy(h, g.diskBytes()))
}

// canSpare says whether a host should take so many bytes that could also stay where they are.
func (c *cluster) canSpare(h *host, bytes int64) bool {
	left := h.headroom(bytes)
	return left >= ampleHeadroom || !h.Short && !slices.ContainsFunc(c.autoHosts(), func(other *host) bool {
		return other != h && other.live && left < peerRatio*other.headroom(0)
	})
}

// reclaiming returns the bytes of the shards that have just moved.
func (c *cluster) reclaiming() (bytes int64) {
	for id, at := range c.memory.Moved {
		if c.in.Now-at < reclaimTime {
			bytes += c.load(int(id)).Bytes
		}
	}
	return int64(float64(bytes) * c.diskRatio())
}

// expectedHeadroom returns a host's headroom once it has deleted what it is giving up.
func (c *cluster) expectedHeadroom(h *host) float64 {
	var freed int64
	if !h.Short { // A short disk refuses writes, so it does not wait for what may never come.
		freed = c.reclaiming()
	}
	for _, g := range c.groups {
		if slices.Contains(h.Holds, g.GID) && !slices.Contains(g.target, h) {
			freed += g.diskBytes()
		}
	}
	return h.headroom(-freed)
}

// relieve moves a replica off the fullest of a group's disks, until that disk is no longer low.
func (c *cluster) relieve(g *group) {
	low := filter(g.target, func(h *host) bool {
		return h.live && h.Auto && !h.draining && h.low() && slices.Contains(g.hosts, h) &&
			c.lost(g, h) == "" && c.expectedHeadroom(h) < lowHeadroom
	})
	if g.leaving || len(low) == 0 {
		return
	}
	from := slices.MinFunc(low, func(a, b *host) int {
		return cmp.Or(
			first(g.stoppedByDisk(a), g.stoppedByDisk(b)),
			cmp.Compare(c.expectedHeadroom(a), c.expectedHeadroom(b)))
	})
	to := c.pick(g, from)
	switch {
	case g.GID == 0:
		c.relieveCtrler(g, from, to)
	case to != nil && to.Short: // That is the host which the replica is leaving.
	case from.Short && (to != nil || c.expectedHeadroom(from) <= moveHeadroom):
		c.relocate(g, from, repair, from.diskTrouble())
	case to != nil && !to.stalled && to.headroom(to.added(g)) >= reliefRatio*c.expectedHeadroom(from) && !g.has(to, voter):
		c.move(g, from, to, prompt, from.diskTrouble())
	}
}

// relieveCtrler moves the ctrler's replica last, since that frees no space, unless the disk has stopped it.
func (c *cluster) relieveCtrler(g *group, from, to *host) {
	switch {
	case !from.Short || to == nil:
	case g.stoppedByDisk(from) && !to.full():
		c.move(g, from, to, repair, from.diskTrouble())
	case from.replicas == 0 && !to.Short:
		c.move(g, from, to, prompt, from.diskTrouble())
	}
}

func (g *group) stoppedByDisk(h *host) bool { return g.Led && h.full() && !g.has(h, running) }

// diskTrouble says why replicas leave a host's disk; "" if they do not.
func (h *host) diskTrouble() string {
	switch {
	case !h.live || !h.low():
		return ""
	case h.Short:
		return "the disk of " + h.Name + " is nearly full"
	}
	return "the disk of " + h.Name + " is filling up"
}
