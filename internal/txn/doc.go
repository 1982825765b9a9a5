// Package txn is the pure core of transactions: their messages, a group's table of
// intents and decisions, and what a coordinator does in one attempt. DESIGN.md
// describes the protocol.
//
// Invariants:
//   - An attempt takes effect only if all that it read is unchanged at one instant.
//   - Only the home shard decides. A participant never gives up an intent by itself.
//   - A shard applies all its parts or none, even if a group loses data.
//   - A decision is kept until every participant has applied it.
//
// It knows no clock, network or goroutine; those are behind Cluster.
package txn
