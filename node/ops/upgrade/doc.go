// Package upgrade decides when a cluster moves to the latest cluster version. A new
// cluster starts at the highest that all its nodes support (Bootstrap).
//
// Finalize asks every member which versions it supports, and raises this node
// only if all support the latest. The rest follows from state, so it survives
// the loss of any node: peers take the version over in the transport's
// handshake, and the leader of each Raft group records it in its log.
//
// The check of the members protects availability only. Safety rests on the
// handshake, which connects no two nodes of different versions: a member that
// is rolled back just after it was asked is cut off until it is upgraded.
package upgrade
