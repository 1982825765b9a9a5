// Package traffic measures where the clients' commands go.
//
// Each node's Tracker sees the commands of its own clients. It counts reads and
// writes per shard exactly, samples keys, and keeps an hour of throughput
// and latency. It decides alone which keys' reads the router spreads, without
// asking other nodes.
//
// The Service asks every node for its report when an operator or the planner looks,
// adds the reports up, and suggests moves. Nothing here is persisted, and no
// command's correctness depends on it.
package traffic
