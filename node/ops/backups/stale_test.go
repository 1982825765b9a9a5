package backups

import (
	"context"
	"strings"
	"testing"
	"time"

	"shardkv/group"
	"shardkv/internal/backup"
	"shardkv/internal/shard"
	"shardkv/internal/tooling/peertest"
)

// A group whose leader is not known yet is waited for, even by a backup that may leave some out.
func TestCutBeforeReports(t *testing.T) {
	for _, partial := range []bool{false, true} {
		peertest.Run(t, func(t *testing.T, c *peertest.Cluster) {
			for _, n := range c.Nodes {
				if n.GID != 0 && n.Leads() {
					controlCall.Handle(n.Net, func(context.Context, string, request) (backup.State, error) {
						return backup.StateOf(n.View()), nil
					})
				}
			}
			n := c.Nodes["04"]
			s := New(Config{
				Self: n.ID, Shards: peertest.Shards, Net: n.Net, Peers: n.Peers,
				Group: func(shard.GID) *group.Group { return nil }, Cluster: func() string { return "test" },
			})
			time.AfterFunc(time.Second, c.Resume)
			if cut, err := s.Cut(c.Ctx, backup.CutRequest{Partial: partial}); err != nil || len(cut.Sources) != 3 || len(cut.Missing) > 0 {
				t.Errorf("partial %v: %+v, %v", partial, cut, err)
			}
		})
	}
}

// If this fails, a follower that knows no key families saves points that lack keys.
func TestOldFollowerIsRefused(t *testing.T) {
	peertest.Run(t, func(t *testing.T, c *peertest.Cluster) {
		s := Service{cfg: Config{Peers: c.Nodes["04"].Peers}}
		if _, err := s.Cut(c.Ctx, backup.CutRequest{Lasting: true}); err == nil || !strings.Contains(err.Error(), "restart it with the new binary") {
			t.Errorf("got %v", err)
		}
	})
}
