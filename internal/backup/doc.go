// Package backup is the pure core of backups: which pinned copies make a consistent
// cut, how their keys become records, and what the command line and a node exchange.
//
// A coordinator raises a write barrier in every group, and each pins its rows. Once
// all have answered, it lifts the barriers. If every lift confirms that its barrier
// stood throughout, the pins show the keys and transactions of one instant: that of
// the last answer. Shards may move meanwhile; Choose finds the current copy of each.
//
// A restore point is a cut of which only the differences from an earlier cut, its parent, are
// exported: a small key whole, a patch for a large one, and a record for each deleted one.
// Where the two cannot be compared, a database of a shard is exported whole, and replaces that
// of the parent.
//
// docs/backup-format.md specifies the records.
package backup
