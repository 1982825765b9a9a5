package placement

import (
	"crypto/sha256"
	"fmt"
	"testing"

	"shardkv/ctrler/permit"
	"shardkv/ctrler/planner/layout"
	"shardkv/internal/tooling/formattest"
	"shardkv/internal/version"
)

func TestVersion8LogIsUnchanged(t *testing.T) {
	r := &replica{rows{}, New()}
	sum := sha256.New()
	apply := summedLog(t, r, sum)
	permits := []permit.Permit{{Node: "a", Process: 7, Granted: 300}, {Node: "b", Granted: 400}}
	apply(permit.Table{Num: 1}, false)
	apply(CreateCluster{Cluster: clusterOfVersion5(t)}, true)
	apply(Upgrade{version.V7}, true)
	apply(permit.Table{Num: 1}, false)
	apply(Upgrade{version.V8}, true)
	apply(permit.Table{Num: 1, Permits: permits}, true)
	apply(permit.Table{Num: 1}, false)

	apply(layout.Decision{Layout: layout.Layout{Num: 1}}, true)
	overtaken := layout.Decision{Layout: r.state.layout.Next()}
	apply(permit.Table{Num: 2}, false)
	apply(permit.Table{Num: 2, Layout: 1, Permits: permits[1:]}, true)
	apply(overtaken, false)
	apply(permit.Table{Num: 3, Layout: 2}, true)
	formattest.Bytes(t, fmt.Appendf(nil, "%x", sum.Sum(nil)), "537ae1dc38528d463be6e8f539686a52350c310872141662d7fdc04aef5f00d6")
}
