// Package peers is what a node knows of the other nodes and how it calls them. Peers
// carries commands to replicas itself, and hands everything else to a package below it:
//
//	topology   the routing table (Directory), and the polls that fill it (Poller)
//	catalog    this node's copies of the configs and the registry
//	readindex  reads on replicas that do not lead
//	control    calls that change configs and voters, and repairs
//	inspect    calls that look at one node or replica
//	transfer   calls that move shards
//	calls      finding the leader or the local replica, for all of these
//	host, rpc  what this node holds; the protocol
//
// Each node asks every other one for a Report once a second and at once when woken, and
// the nodes of a group every 100 ms while that has no leader. A node whose replica
// has begun to lead, or whose ctrler replica has applied a config, tells the others without
// being asked (Hint). All of it is a hint except what Newest, Change, Execute,
// Read, Point, Walk and Assent answer, which the leader itself vouches for.
//
// In a cluster of more than eight nodes only the relay, normally the ctrler's leader,
// polls everybody. The others poll the nodes of their own groups and fetch the rest
// from the relay in one call. They poll a node themselves if the relay has no recent
// report of it or a call to it failed, so a lost relay only costs messages.
//
// Invariants:
//   - a Table is never changed once published; a leader of an older term never
//     replaces one of a newer term; the newest config never goes back;
//   - gossip is not believed alone: a node that gossip calls dead and that answers
//     is alive, and is asked all the same;
//   - a call is delivered once: redirects follow only what was certainly refused,
//     or what the callee recognises (request ids, config numbers);
//   - a replica that does not lead answers reads only at a point of the log that
//     the leader gave (readindex); how old that point is, is told by the clock of
//     the node that asked for it, from before it asked;
//   - commands for a replica on this node are handed over without a message; other calls
//     to itself are encoded, but skip the network;
//   - every message starts with a version byte.
//
// It must not know what a command means, how Raft works or how bytes travel.
package peers
