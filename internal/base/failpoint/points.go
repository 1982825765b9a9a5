package failpoint

// Need is what has to happen in a cluster for a point to be passed.
type Need uint8

const (
	Load      Need = iota // clients work and shards move, on any replica
	Leader                // the same, on a node that leads a group
	Election              // a leader is lost
	Diverged              // a leader was cut off with entries that nobody else has
	Rebuild               // a replica lost its directory
	Formation             // a cluster forms
	Proposer              // the same, on the node that proposes it
	Abandoned             // the same, and it gives its proposal up
	Farewell              // a node leaves for good
)

// Point is one name.
type Point struct {
	Name string
	Need Need
}

// Points lists all of them. X.before stands before the step X takes effect on
// disk, X.after behind it and before anybody is told.
var Points = []Point{
	{"consensus.append.before", Load},
	{"consensus.append.after", Load},
	{"consensus.cut.before", Load}, // the beginning of the log, behind a checkpoint
	{"consensus.cut.after", Load},
	{"consensus.truncate.before", Diverged}, // its end
	{"consensus.truncate.after", Diverged},
	{"consensus.vote.before", Election},
	{"consensus.vote.after", Election},
	{"consensus.term.before", Election},
	{"consensus.term.after", Election},
	{"consensus.checkpoint.before", Load},
	{"consensus.floor.before", Load},
	{"consensus.floor.after", Load},
	{"consensus.received.before", Rebuild}, // the intent to install is not written
	{"consensus.install.before", Rebuild},
	{"consensus.install.after", Rebuild},
	{"consensus.forget.before", Rebuild},
	{"consensus.forget.after", Rebuild},
	{"consensus.bootstrap.before", Formation},
	{"consensus.bootstrap.after", Formation},

	{"store.spill.before", Load}, // from memory into a table
	{"store.spill.after", Load},
	{"store.checkpoint.spilled", Load}, // what the checkpoint relies on is not yet known
	{"store.checkpoint.synced", Load},  // its record is not written
	{"store.checkpoint.recorded", Load},
	{"store.install.rows", Rebuild},
	{"store.install.loaded", Rebuild},
	{"store.install.durable", Rebuild},
	{"store.install.switched", Rebuild},

	{"durable.rename.before", Load}, // of any small file
	{"durable.rename.after", Load},

	{"group.commit.before", Load},
	{"group.commit.after", Load},
	{"group.publish.after", Load},
	{"group.config.stepped", Load}, // in the machine, not yet in the store
	{"group.config.committed", Load},
	{"group.chunk.stepped", Load},
	{"group.chunk.committed", Load},
	{"group.flip.stepped", Load}, // the last chunk: the shard is served from here
	{"group.flip.committed", Load},
	{"group.freeze.stepped", Load}, // served by nobody until the last chunk is taken
	{"group.freeze.committed", Load},
	{"group.drop.stepped", Load},
	{"group.drop.committed", Load},
	{"group.served.stepped", Load},
	{"group.served.committed", Load},

	{"txn.commit.before", Load}, // all participants have prepared
	{"txn.apply.before", Load},  // committed, and they still hold their locks
	{"txn.forget.before", Load}, // only the decision is left

	{"ctrler.commit.before", Load},
	{"ctrler.commit.after", Load},
	{"ctrler.promise.before", Formation},
	{"ctrler.promise.after", Formation},
	{"ctrler.abandon.before", Abandoned},
	{"ctrler.abandon.after", Abandoned},
	{"ctrler.bootstrap.before", Proposer},
	{"ctrler.bootstrap.after", Proposer},

	{"driver.configs.before", Leader}, // fetched, not proposed
	{"driver.configs.after", Leader},
	{"driver.pull.before", Leader},
	{"driver.pull.after", Leader},
	{"driver.chunk.before", Leader},
	{"driver.chunk.after", Leader},
	{"driver.catchup.before", Leader}, // a live copy lacks only changes
	{"driver.drop.before", Leader},
	{"driver.drop.after", Leader}, // the donor has dropped, Served is not proposed
	{"driver.served.after", Leader},

	{"node.identity.before", Formation},
	{"node.identity.after", Formation},
	{"node.cluster.before", Formation},
	{"node.cluster.after", Formation},
	{"node.left.before", Farewell},
	{"node.left.after", Farewell},
	{"node.replica.emptied", Formation},
	{"node.replica.after", Formation},
	{"node.base.before", Formation},
	{"node.base.after", Formation},
	{"node.epoch.after", Formation},

	{"peers.config.before", Load},
	{"peers.config.after", Load},
	{"membership.peers.before", Formation},
	{"membership.peers.after", Formation},
}
