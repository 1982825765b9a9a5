// Package topology holds what a node has learned about the cluster: who leads
// each group, the configs, and whether replicas make progress.
//
// Reports arrive late and out of order. A leader of an older term never replaces
// one of a newer term, and the newest config never goes back.
//
// The package makes no calls to other nodes.
package topology
