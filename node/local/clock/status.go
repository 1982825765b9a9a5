package clock

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"shardkv/internal/logtime"
	"shardkv/internal/shard"
)

const (
	// farAhead is the lead of log time over the clocks, in ms, from which it is a problem. A leader
	// may cause a smaller one without handing over.
	farAhead = logtime.MaxSkew
	// pollsAfter is the age of a jump at which the polled offsets of the other nodes reflect it.
	pollsAfter = 3 * time.Second
)

// JumpSkew returns how far a jump has put this host's wall clock from the median of some
// nodes, in ms. It is 0 without a jump.
func (s *Service) JumpSkew(nodes []string) int64 {
	if s.read().jumpAge < pollsAfter {
		return 0
	}
	return -lowerMedian(s.offsets(nodes))
}

// Lag returns how far this host's wall clock is behind the cluster's median, in ms.
func (s *Service) Lag() int64 {
	offsets := slices.Sorted(slices.Values(s.clusterOffsets()))
	return s.noteLag(lowerMedian(offsets), offsets[len(offsets)/2])
}

// offsets returns the nodes' wall clocks and this one's, less this one's.
func (s *Service) offsets(nodes []string) []int64 {
	table := s.Peers.Table()
	offsets := []int64{0}
	for _, id := range nodes {
		if node := table.Nodes[id]; id != s.Self && node.Answers {
			offsets = append(offsets, node.Offset)
		}
	}
	return offsets
}

// clusterOffsets returns the offsets of all nodes.
func (s *Service) clusterOffsets() []int64 {
	return s.offsets(slices.Collect(maps.Keys(s.Peers.Table().Nodes)))
}

// Warnings tells of a jump that the named node is ignoring.
func (s *Steady) Warnings(name string) []string {
	r := s.read()
	if r.target == r.steady {
		return nil
	}
	direction := "ahead"
	if r.target < r.steady {
		direction = "back"
	}
	text := fmt.Sprintf("the clock of %s has jumped %v %s, which log time ignores", name, distance(r.target-r.steady), direction)
	if r.outvoted {
		return []string{text + " because most other clocks disagree: correct it"}
	}
	if r.jumpAge >= followAfter {
		return []string{text + " until most clocks of the cluster agree with it: if the clock is wrong, correct it"}
	}
	return []string{fmt.Sprintf("%s for another %v: if the clock is wrong, correct it before then", text, (followAfter - r.jumpAge).Round(time.Second))}
}

// Problems tells if a group's log time, less the offset, is far ahead of the wall clocks.
func (s *Service) Problems(gid shard.GID, logTime int64) []string {
	ahead := logTime - s.wall()
	if ahead <= farAhead {
		return nil
	}
	if ahead-lowerMedian(s.clusterOffsets()) <= farAhead {
		return nil // This host's clock is behind, which status reports by itself.
	}
	return []string{fmt.Sprintf("the log time of group %d is %v ahead of the clocks, so absolute expiry times before it are refused: "+
		"synchronize the clocks, and finish any upgrade with shardkv upgrade finalize", gid, distance(ahead))}
}

// distance rounds a difference in ms for people.
func distance(ms int64) time.Duration {
	d := (time.Duration(ms) * time.Millisecond).Abs()
	if d >= time.Hour {
		return d.Round(time.Minute)
	}
	return d.Round(time.Second)
}
