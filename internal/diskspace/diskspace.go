// Package diskspace says how much free disk a copy of a group needs. The receiver of a snapshot
// and the planner share the rule, so that no copy is planned that would be refused.
package diskspace

// Reserve is what a copy leaves free, in bytes. With less, the stores beside it may soon write
// nothing, deletes included, because they need room to merge their tables.
const Reserve = 448 << 20

// ForCopy returns the free bytes that a host needs to receive a group that takes so many on its
// sender's disk. An eighth is added for the log that follows. The sender needs none.
func ForCopy(bytes int64) int64 { return Reserve + bytes + bytes/8 }
