package planner

import (
	"maps"
	"slices"
)

const (
	// Groups do not merge by themselves, so a loss of free space splits them only once it has
	// lasted for Timing.Uneven, and for splitDelay times Timing.Settle.
	splitDelay = 10
	// Data that has grown by one in growthPart does not wait.
	growthPart = 16
)

// Room is the most disk space that each host has had of late for its replicas, used or free.
// It tells data that grows from other files that take space for a while.
type Room struct {
	Since            int64 // the start of the present period, which lasts as long as a split waits
	Present, Earlier map[string]int64
}

func (c *cluster) splitWait() int64 {
	return max(c.in.Timing.Uneven, splitDelay*c.in.Timing.Settle)
}

// rememberSize notes since when the groups are too large for the disks.
func (c *cluster) rememberSize() {
	m := &c.memory
	oversized := c.groupsForSize(c.autoHosts()).groups > len(c.freeGroups())
	if oversized && !m.Oversized {
		m.OversizedSince = c.in.Now
	}
	if c.measured() && (!oversized || m.FittedBytes == 0) {
		m.FittedBytes = max(c.totalBytes(), 1)
	}
	m.Oversized = oversized
	// A new leader that finds the groups too large cannot know what room there was before.
	if c.measured() && (!oversized || len(m.Room.Present) > 0) {
		m.Room = c.nextRoom(m.Room)
	}
}

func (c *cluster) nextRoom(old Room) Room {
	next := Room{Since: old.Since, Present: map[string]int64{}, Earlier: old.Earlier}
	if c.in.Now-old.Since < c.splitWait() {
		maps.Copy(next.Present, old.Present)
	} else {
		next.Since = c.in.Now
		next.Earlier = old.Present
	}
	for _, h := range c.hosts {
		if h.live {
			next.Present[h.Name] = max(next.Present[h.Name], h.Free+c.storedOn(h))
		}
	}
	return next
}

// storedOn returns the disk space that the replicas on a host take.
func (c *cluster) storedOn(h *host) (bytes int64) {
	for _, g := range c.groups {
		if slices.Contains(h.Holds, g.GID) {
			bytes += g.diskBytes()
		}
	}
	return bytes
}

// groupsForLastingSize is groupsForSize without the need that may pass.
func (c *cluster) groupsForLastingSize(hosts []*host) demand {
	m := c.memory
	lasted := c.in.Now-m.OversizedSince >= c.splitWait()
	grown := c.totalBytes() > m.FittedBytes+m.FittedBytes/growthPart
	short := slices.ContainsFunc(hosts, func(h *host) bool { return h.Short && c.holdsShards(h) })
	switch {
	case !m.Oversized:
		return demand{}
	case lasted, grown && short:
		return c.groupsForSize(hosts)
	case grown && len(m.Room.Present) > 0:
		return c.groupsForSize(apply(hosts, c.beforeLoss))
	}
	return demand{}
}

// beforeLoss returns a copy of a host with the free space that other files have taken of late.
func (c *cluster) beforeLoss(h *host) *host {
	room := max(c.memory.Room.Present[h.Name], c.memory.Room.Earlier[h.Name])
	restored := *h
	restored.Free = max(h.Free, room-c.storedOn(h))
	return &restored
}
