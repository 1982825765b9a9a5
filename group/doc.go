// Package group runs one replica of a shard group: it applies the group's log
// to the machine over the store, answers reads, hands out the
// shards that it lost and, while it leads, does what the group owes the world.
//
// Group connects the parts below internal, each of which owns its state:
//
//	publish      the applied state that readers see, and the wake-ups at its changes
//	proposal     the queue of batches and the entries made of them
//	precheck     what may be proposed on a short disk; reserve and backlog hold writes back too
//	stamp        the leader's clock, which vitals compares with the voters'
//	expiry       when Ticks are proposed
//	members      changes of the voters
//	stats        sizes and latencies
//	sweep        deletion of shards that left
//	consistency  comparison of replicas
//
// Invariants:
//   - a batch of entries becomes visible at once, by one published value that
//     names the log index, the machine's view and the group's open tasks;
//     readers use nothing else;
//   - no reply leaves before its effect is committed in the log and in the store;
//   - a replica whose store has failed, that has met an unknown format, or that
//     differs from its peers answers and applies nothing more.
//
// It must not know clients, routing, gossip or how other nodes are reached:
// what it needs of them are the interfaces and functions of Config.
package group
