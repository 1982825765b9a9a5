package supervisor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"shardkv/group"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
)

// slowHandOverTimeout leaves time for the appends that a slow disk must finish first.
const slowHandOverTimeout = 6 * time.Second

// OtherVoters returns the other nodes that vote in the Raft groups of this node's open replicas.
func (s *Supervisor) OtherVoters() (nodes []string) {
	for _, sl := range s.all() {
		if r := sl.state.Load().replica; r != nil {
			nodes = append(nodes, s.otherVoters(r)...)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// HandOver gives away each leadership of a Raft group in which one of the nodes votes. The ctrler's
// may go to any voter, so it stays if another of them is slow too.
func (s *Supervisor) HandOver(ctx context.Context, nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, slowHandOverTimeout)
	defer cancel()
	wanted := func(node string) bool { return slices.Contains(nodes, node) }
	var wg sync.WaitGroup
	for _, sl := range s.all() {
		r := sl.state.Load().replica
		if r == nil || !r.Raft().Leading || !slices.ContainsFunc(s.otherVoters(r), wanted) {
			continue
		}
		wg.Go(func() {
			var err error
			if g, ok := r.(*group.Group); ok {
				err = g.HandOver(ctx, func(server string) bool { return wanted(shard.NodeOf(server)) })
			} else if !slices.ContainsFunc(s.otherVoters(r), s.cfg.SlowDisk) {
				err = s.transfer(ctx, r)
			}
			if err != nil && !errors.Is(err, consensus.ErrNotLeader) {
				s.cfg.Log.Warn("leadership not handed over", "of", sl.title, "reason", err)
			}
		})
	}
	wg.Wait()
}
