package node

import (
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/testsize"
)

func TestPermitOutlastsElectionsAndExpires(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c := newVirtualCluster(t, 4, 1, 3)
		gateway := c.nodes[3]
		want := func(name, reason string) {
			t.Helper()
			answer, err := gateway.admin.OKToStop(t.Context(), name)
			if err != nil || answer.Permit != (reason == "") || !strings.Contains(answer.Reason, reason) {
				t.Fatalf("got %+v, %v; want %q", answer, err, reason)
			}
		}
		want("dev-0", "")
		want(gateway.cfg.Name, "")
		for _, n := range c.nodes[:3] {
			n.replicas.StepDown()
			settle()
			want("dev-1", "dev-0 holds a permit")
		}
		if !testsize.Long() {
			return
		}
		<-time.After(9 * time.Minute)
		want("dev-1", "dev-0 holds a permit")
		<-time.After(time.Minute)
		want("dev-1", "")
	})
}
