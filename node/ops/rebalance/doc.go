// Package rebalance connects the pure planner to a running cluster.
//
// At the ctrler's leader it describes the cluster to the planner and logs what that
// decides. At a node with automatic roles it reads the layout for the supervisor, and
// asks a group's leader before a replica is deleted.
//
// What a leader remembers, such as how long a host has been silent, ends with its
// term. The package must not decide where a replica belongs.
package rebalance
