// Package raftnet is the transport for hashicorp/raft. An Endpoint sends and serves calls.
// A Transport wraps it with the leader's policy: it tracks followers, bounds and batches
// appends, skips redundant calls and throttles snapshots. See ../DESIGN.md for the reasons.
//
// Invariants:
//   - An answer is never taken for that of another call.
//   - A follower's acknowledgement counts only once the leader has synced the entries too.
//   - No append is sent in a term that this server has left.
//   - The library gets no vote request, append or snapshot of a peer that lacks what is committed here.
//
// It knows peers by server id only; Streams finds and authenticates them.
package raftnet
