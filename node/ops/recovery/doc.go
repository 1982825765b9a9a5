// Package recovery carries out `group recover`, `ctrler recover` and `group abandon`.
//
// A recovery runs on the survivor's node and needs no other Raft group:
//
//  1. It surveys all nodes, and refuses if the group has a leader or could elect one.
//  2. It saves a plan beside the replica: the entries to drop and to append. For the
//     ctrler these restore the configs and the layout that others hold (placement.State.Rescue).
//  3. It adds the recovery to the node's datadir.Recoveries. This is the commit
//     point: the rest follows by itself, also after a crash.
//  4. The supervisor reopens the replica with consensus.Force, as the only voter.
//
// Nodes merge their Recoveries in every handshake, and close all connections when
// they learn of one. Before the next handshake ends, a node has stopped its replica
// from before that recovery and forgotten the configs that the ctrler did not keep.
// So a node that knows of a recovery never talks to such a replica. Lost replicas
// that reach only each other cannot know, which is why they must be stopped.
package recovery
