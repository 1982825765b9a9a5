// Package changes is the change stream: what the entries of the groups' logs did to
// which keys, for keyspace notifications and client-side caching.
//
// Every replica keeps its newest Records in a Ring. A node that listens polls the
// leader of each group, and its Merger turns the answers into one sequence.
//
// A transaction's keys are reported at its prepare too, since its client is
// answered before the participants apply.
//
// Invariants:
//   - replicas emit the same records for an entry, so a Cursor holds at any of them;
//     only the events for new keys, which cost a read, are left out while none is wanted;
//   - no record is delivered twice, and those of a key come in the order of its
//     writes, also when its shard moves;
//   - a record that is not delivered is followed by a gap.
//
// It is pure. It must not know commands, what an event code means, clocks or the network.
package changes
