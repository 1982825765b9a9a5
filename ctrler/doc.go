// Package ctrler is one replica of the ctrler: Raft group 0, which keeps the
// history of configurations, the registry of groups, the layout of automatic
// roles, the settings that clients make and the cluster record.
//
// A Replica runs placement's Step over a store for the commands that its Raft
// group commits. Until the cluster exists it runs the bootstrap promises instead.
// While it leads, loops of its own do what the state owes the world: they record
// the cluster, its version and its voter counts, form groups, let formed groups join,
// bring the ctrler's own voters to what is wanted, and repair shards after a recovery,
// an abandonment or a failed cancellation (migrate/DESIGN.md). Each derives its next
// step from the state, so a new leader goes on where the old one stopped. The planner
// runs outside, and hands its decisions to Decide.
//
// Invariants: what Query answers for a number never changes, on any replica;
// Newest never goes back for anyone who asks one after the other; a command is
// acted on once per request id; nothing is answered from memory that is newer
// than what the store has committed.
//
// It must not know gossip, addresses, the wire or the groups' insides: all that
// comes through World and the functions of Config.
package ctrler
