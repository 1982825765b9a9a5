// Package sentinel chooses the node that Sentinel clients are told to use, their master.
//
// Every node takes every command, so no data depends on the choice. It therefore needs no
// consensus, and works while the ctrler is down. The nodes share a register of an epoch and
// a node, in memory. Every message carries it, and the higher one wins.
//
//   - Nothing is chosen until a client asks, so a cluster without such clients pays nothing.
//   - Each node probes the master, and the master probes the others in turn.
//   - A node that misses the master asks all others. It raises the epoch only if it serves, most
//     of them answer, and none hears the master. So neither one broken link nor a node that is
//     being cut off causes a switch, and a former master that returns does not take over again.
//   - The successor is the serving voter whose name sorts first, so simultaneous choices agree.
//   - In a cluster of one group, its leader is preferred. Later leaders hand over to the master.
//     If none does, as when the master's disk is slow, the master names the leader instead.
//   - A node that is about to stop names its successors itself, while its port is still open.
//
// With several groups, or while the only leader is busy, the register also has shares: the addresses of
// clients hash to buckets, and each bucket has a voter as the master of its clients. The register's
// master then keeps the shares, and raises the epoch with each change.
//
//   - If it misses a node, it has all others call that node. If none hears it serve, its buckets
//     go to the voters that have fewest. No other bucket moves.
//   - Whoever chooses a successor does the same with the old master's buckets, in the same epoch.
//   - A node that joins or returns gets buckets once the shares have been uneven for ten minutes.
//     A hash over the live nodes would move clients each time that a node comes back.
//   - With one group, package demand decides from the load of all nodes whether there are shares.
//   - Before subscribers of the events leave a node that serves, all nodes hold their writes, so that none is doubled.
package sentinel
