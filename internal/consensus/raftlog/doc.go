// Package raftlog keeps a replica's Raft log, term and vote on disk. It builds on raft-wal and
// adds a checksum for each entry, detection of a damaged tail, a cache, and a watchdog for
// writes that hang. See ../DESIGN.md for the files and their recovery.
//
// Invariants:
//   - An entry that does not match its checksum is never returned.
//   - At most one append is unsynced, and every other write waits for it.
//
// It knows neither what entries mean nor who the peers are.
package raftlog
