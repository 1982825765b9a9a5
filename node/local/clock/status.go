package clock

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"shardkv/internal/shard"
)

const (
	// farAhead is the lead of log time over the clocks, in ms, from which it is a problem. A leader
	// may cause a smaller one without handing over.
	farAhead = 10_000
	// pollsAfter is the age of a jump at which the polled offsets of the other nodes reflect it.
	pollsAfter = 3 * time.Second
)

// JumpSkew returns how far a jump has put this host's wall clock from the median of some
// nodes, in ms. It is 0 without a jump.
func (s *Service) JumpSkew(nodes []string) int64 {
	if s.read().jumpAge < pollsAfter {
		return 0
	}
	return -s.medianOffset(nodes)
}

// medianOffset returns the median of the nodes' wall clocks and this one's, less this one's.
func (s *Service) medianOffset(nodes []string) int64 {
	table := s.Peers.Table()
	offsets := []int64{0}
	for _, id := range nodes {
		if node := table.Nodes[id]; id != s.Self && node.Answers {
			offsets = append(offsets, node.Offset)
		}
	}
	return lowerMedian(offsets)
}

// clusterOffset is the medianOffset of all nodes.
func (s *Service) clusterOffset() int64 {
	return s.medianOffset(slices.Collect(maps.Keys(s.Peers.Table().Nodes)))
}

// Warnings tells of a jump that the named node is ignoring.
func (s *Steady) Warnings(name string) []string {
	r := s.read()
	if r.wall == r.steady {
		return nil
	}
	direction := "ahead"
	if r.wall < r.steady {
		direction = "back"
	}
	return []string{fmt.Sprintf("the clock of %s has jumped %v %s, which log time ignores for another %v: if the clock is wrong, correct it before then",
		name, distance(r.wall-r.steady), direction, (followAfter - r.jumpAge).Round(time.Second))}
}

// Problems tells if a group's log time is far ahead of the wall clocks.
func (s *Service) Problems(gid shard.GID, logTime int64) []string {
	ahead := logTime - s.wall()
	if ahead <= farAhead {
		return nil
	}
	if ahead-s.clusterOffset() <= farAhead {
		return nil // This host's clock is behind, which status reports by itself.
	}
	return []string{fmt.Sprintf("the log time of group %d is %v ahead of the clocks, so keys expire late and absolute expiry times before it are refused: "+
		"if the clocks are right, wait that long, or restore a backup into a new cluster", gid, distance(ahead))}
}

// distance rounds a difference in ms for people.
func distance(ms int64) time.Duration {
	d := (time.Duration(ms) * time.Millisecond).Abs()
	if d >= time.Hour {
		return d.Round(time.Minute)
	}
	return d.Round(time.Second)
}
