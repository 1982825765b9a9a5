// Package execute runs the commands of one client connection: it admits them, decides which
// go to the Backend together (pipeline.go), and has the handlers that need a connection's
// state or a transaction. Commands of a pipeline that would wait for each other run as one
// transaction, and one by one if that certainly failed (chain.go).
//
// Invariants: replies leave in the order of their commands; before AUTH only AUTH, HELLO, QUIT
// and RESET are executed; a transaction's replies, messages and audit lines appear once, and
// only after its commit; an invalidation follows the reply that it concerns.
//
// It must not know how a command finds its shard. It gives no command a meaning that
// internal/kv gives it.
package execute
