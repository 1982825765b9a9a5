package backups

import (
	"strings"
	"testing"

	"shardkv/internal/transport"
)

func TestUnformedClusterIsNotToldToUpgrade(t *testing.T) {
	for id, want := range map[string]string{"": "has not formed", "old": "needs cluster version 2"} {
		s := Service{cfg: Config{Net: new(transport.Transport), Cluster: func() string { return id }}}
		if err := s.checkVersion("backup create"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
