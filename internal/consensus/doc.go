// Package consensus keeps one replicated log for one Machine: a layer
// over hashicorp/raft and raft-wal that closes the gaps those two leave open.
// The ctrler and every shard group are one Replica each. DESIGN.md beside this
// file has the flows and the trade-offs. The log on disk is in raftlog,
// snapshots are in snapshot, and the messages between replicas in raftnet.
//
// Invariants:
//   - A proposal that ends with ErrNotLeader, ErrTooLarge, ErrOverloaded or
//     ErrClosed never took effect and never will. Every other failure wraps
//     ErrInDoubt.
//   - An index from ReadIndex covers every write acknowledged before the call;
//     Read with a witness shows those acknowledged before the witness spoke.
//   - The machine sees every index from the first TermStart of a term on, in
//     order, each once; after a crash again from its last checkpoint.
//   - A log entry whose checksum does not hold is never applied nor sent.
//   - A format of a newer release stops the replica with version.ErrUnknown
//     and stays on disk.
//   - A replica whose group has lost its committed entries is not elected, and stops with ErrDiverged.
//   - An older snapshot never replaces a newer one.
//   - What was received as a snapshot is installed, even across a crash.
//
// It must not know what the commands mean, how nodes find each other, nor how
// the machine stores its rows: it sees bytes, server ids and a Machine.
package consensus
