// Package wave has the rules for reads that a node sends to several groups together. It is pure.
//
//   - A SpanningRead reads keys of several groups at one instant, in one round and without a transaction.
//   - A Quorum lets the sender confirm a leader's term, from the answers of other nodes.
//   - A Pacer decides when the next wave leaves.
//
// node/router/DESIGN.md says why the first two are safe. No result depends on a clock.
package wave
