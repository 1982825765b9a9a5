// Package datadir owns the layout of a node's data directory and watches its disk.
//
//	LOCK                      held by the one process that uses the directory
//	node.json                 node id, name and cluster version
//	cluster.json              the cluster, once it is known
//	recoveries.json           the latest recovery of each Raft group, if any
//	events.bin                the history of events
//	backups.json              the newest backup and an unfinished restore, if any
//	unsent                    exists while published messages wait, and no other node knows of it
//	peers.json, config.bin    caches of gossip addresses and of the newest config
//	ctrler/, groups/N/        one replica each; replica.json holds its server id
//	base.bin                  in a group's replica: the config at which its epoch began
//	force.json                in a replica: how it goes on as a survivor
//	*.quarantine[2]           beside a replica: its files from before a rebuild
//	*.kept-TIME-ID            likewise, but condemned and left to an operator; kept-TIME-ID inside an immovable replica
//	*.deleted                 a replica whose deletion has begun
//
// A directory belongs to one node of one cluster. A server id never outlives any
// part of its replica's state, so that no server votes after forgetting its log.
//
// The package must not decide when a replica is rebuilt or deleted.
package datadir
