// Package backlog throttles the writers of a shard when they outrun its live move,
// so that every move ends. Its state is not replicated: safety never depends on it.
package backlog
