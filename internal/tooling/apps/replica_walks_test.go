//go:build apps

package apps

import "testing"

// Three hosts have one group, and so one master with two replicas. Four have two masters.
func TestStrictClusterWalksReplicas(t *testing.T) {
	c := startPlanned(t, true, strictCluster)
	start(t, c.Nodes[0].Client, nil, java("ReplicaWalksApp")...).wait(t)
	must(t, c.Nodes[3].Start())
	awaitRest(t, c)
	awaitSpreadLeaders(t, c)
	start(t, c.Nodes[0].Client, nil, java("ReplicaWalksApp")...).wait(t)
}
