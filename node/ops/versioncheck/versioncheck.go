// Package versioncheck refuses an operator's request that needs a higher cluster version.
// A new or wiped node is at version 1 until it meets its cluster, and must not advise an upgrade then.
package versioncheck

import (
	"shardkv/internal/version"
	"shardkv/node/api"
	"shardkv/node/peers"
)

// Unknown is the reason for a refusal by a node that has not learned its cluster's version.
const Unknown = "the cluster has not formed, or this node has not joined it yet: see `shardkv status`"

// Known says whether a node at version have has learned its cluster's version. The cluster's ID does not
// show that: it comes by gossip, and the version only with a connection to a peer.
func Known(have version.Cluster, table *peers.Table) bool {
	return have > version.Oldest || table.Config.Num > 0
}

// Require returns nil if a node at version have may do what needs version need, and otherwise an api.Refused.
func Require(what string, need, have version.Cluster, table *peers.Table) error {
	err := version.Require(what, need, have)
	switch {
	case err == nil:
		return nil
	case !Known(have, table):
		return api.Refused(Unknown)
	}
	return api.Refused("%v", err)
}
