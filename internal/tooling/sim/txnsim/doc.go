// Package txnsim simulates transactions. The groups run group/machine and the
// coordinators run internal/txn, as coroutines that a seed schedules and kills at any
// message. Messages are lost or arrive late, leaders change, shards move and keys expire.
// Further worlds add commits in parts, chains, flushes, walks and entries that run out of budget.
//
// A single keyspace is the oracle: it runs each transaction at the instant of its commit.
// SHARDKV_SIM_SEEDS sets the number of worlds. The mutants are in package sim.
package txnsim
