// Package precheck decides what a group's leader proposes now, later or not at all.
//
//   - Disks and Refuse keep out the commands that add data while disks are short of space.
//   - RefuseExpiries keeps out the expiries that wrong clocks would put in the past.
//   - Gate admits one large command at a time.
//   - Throttle holds back the writers of a shard that outrun its move, so that every move ends.
//
// None of this state is replicated, and safety never depends on it.
package precheck
