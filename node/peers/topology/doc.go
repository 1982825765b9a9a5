// Package topology holds what a node has learned about the other nodes: their reports,
// who leads each group, and whether replicas make progress.
//
// A Directory keeps that knowledge and publishes it as Tables. A Poller fills it, and a
// Reporter makes this node's own report.
//
// Reports arrive late and out of order. A leader of an older term never replaces
// one of a newer term.
package topology
