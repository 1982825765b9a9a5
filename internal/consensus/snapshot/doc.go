// Package snapshot is the Raft snapshot store of a machine that is durable by itself.
// A local snapshot is a checkpoint of the machine plus the floor, a small file that says how far
// the log may be compacted. A snapshot for a follower goes from one machine to the other
// without a file in between.
//
// Invariants:
//   - The floor never passes what the machine has made durable.
//   - An older snapshot never replaces a newer state.
//   - An installation that a crash interrupts is finished or dropped by the next Open.
//
// It knows nothing of the network or of the machine's format.
package snapshot
