// Package router executes the commands of a node's clients. It takes each to the leader of its
// shard, on this node or another, until there is an outcome or the client's time is up.
// DESIGN.md follows a command on its way.
//
// Invariants:
//   - A write is executed once at most. Only -TIMEOUT leaves open whether it was. Its connection
//     then sends the shard nothing more before the write is fenced (package doubts).
//   - Commands of one connection on one shard run in their order, whichever way each takes.
//     With Options.Ordered all do, and no write follows one that has failed (failure.go).
//   - A command over several shards waits for all earlier ones, and all later ones wait for it.
//     One that may wake a blocked client waits for the earlier writes (pipeline.go).
//   - Reads are linearizable, unless the connection sent READONLY and MaxStaleness is set.
//
// It must not know how nodes find each other, what travels on the wire, or what
// a Redis connection is: Table and Sender are handed in.
package router
