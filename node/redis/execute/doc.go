// Package execute runs the commands of one client connection: it admits them (pipeline.go), takes
// them to the Backend by the ways that package plan chooses (ways.go), and has the handlers that
// need a connection's state or a transaction.
//
// Invariants: replies leave in the order of their commands; before AUTH only AUTH, HELLO, QUIT
// and RESET are executed; a transaction's replies, messages and audit lines appear once, and
// only after its commit; an invalidation follows the reply that it concerns.
//
// It must not know how a command finds its shard. It gives no command a meaning that
// internal/kv gives it.
package execute
