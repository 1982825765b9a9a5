// Package leader holds the background work of a group's leader. The Clock gives the times
// that it puts on log entries. The Monitor compares clocks and disks with the voters, and hands
// over if the leader's own are unfit. The Pacer decides when expired keys are deleted. The
// Reconciler brings the servers and voters to what is wanted.
package leader
