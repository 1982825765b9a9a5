package recovery

import (
	"context"
	"strings"
	"testing"

	"shardkv/internal/tooling/peertest"
	"shardkv/node/api"
	"shardkv/node/config"
	"shardkv/node/local/datadir"
)

// No report shows the group's leader yet. It must neither be recovered nor abandoned.
func TestLiveGroupIsRefusedBeforeReports(t *testing.T) {
	peertest.Run(t, func(t *testing.T, c *peertest.Cluster) {
		for _, n := range c.Nodes {
			surveyCall.Handle(n.Net, handler(func(context.Context, question) (answer, error) {
				return answer{Replicas: []replica{{GID: n.GID, Epoch: 1, Server: n.ID + ".1", Leader: n.Raft().LeaderID, Servers: n.Raft().Servers}}}, nil
			}))
		}
		dir, err := datadir.Open(config.Config{Name: "host-04", DataDir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		defer dir.Close()
		s, req := &Service{Dir: dir, Net: c.Nodes["04"].Net, calls: c.Nodes["04"].Net, Peers: c.Nodes["04"].Peers}, api.RecoverRequest{GID: 3, AcceptDataLoss: true}
		_, recovering := s.recoverHere(c.Ctx, req)
		_, abandoning := s.Abandon(c.Ctx, req)
		for _, err := range []error{recovering, abandoning} {
			if err == nil || !strings.Contains(err.Error(), "group 3 has a leader") {
				t.Errorf("got %v", err)
			}
		}
	})
}
