package backups

import (
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/peertest"
	"shardkv/internal/transport"
)

func TestUnformedClusterIsNotToldToUpgrade(t *testing.T) {
	peertest.Run(t, func(t *testing.T, c *peertest.Cluster) {
		s := Service{cfg: Config{Net: new(transport.Transport), Peers: c.Nodes["04"].Peers}}
		check := func(want string) {
			if err := s.checkVersion("backup create"); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		check("has not formed")
		c.Resume()
		<-time.After(10 * time.Second) // The config shows the node that it has joined.
		check("needs cluster version 2")
	})
}
