// Package lanes sends plain commands, each of which has its keys in one shard. Conn.Run
// executes a round of them until a deadline, and gives the batches in doubt to package doubts.
// Conn.RunWide does so for commands that run atomically on several shards of a group.
// Conn.RunSpanning reads several groups at one instant. Package reads sends all reads, and package
// segment keeps them in order with the writes.
// A write is executed once at most, whatever is lost on the way. Its sequence
// number is made here, and checked against the dedup table of group/machine.
//
// Words: a lane is a client id of this process, drawn anew at each start; writes
// take one that is idle (lane.go). A queue is one lane's commands for one shard; it
// has one batch on its way at a time. An attempt is one delivery of a batch. It
// ends answered, refused (certainly not executed) or in doubt.
//
// Invariants:
//   - A batch is made anew for each attempt until one is in doubt. From then on
//     it is repeated under its number and its first stamp, and each of its
//     commands ends with its result or -TIMEOUT, never with a refusal. It changes
//     only in that empty writes replace those whose clients have hung up (abandon.go).
//     The exception is a batch with noStamp, which no group executes (stamp.go).
//   - A command whose time is up leaves a batch that is not in doubt, and only
//     then is it answered as certainly not executed.
//   - A batch that nobody waits for any more is given up by numbering the next
//     one higher, which fences it (doubt.go).
//   - Commands of one round on one shard run in their order, reads among them. If one is
//     handed back, so are the later ones (handback.go).
//   - The commands of one RunWide are never parted. Those of several may share a batch.
//   - Everything that waits is bounded. Large writes and replies wait for the node's
//     memory budget and are refused beyond, and small ones pass them (memory.go).
//
// It knows neither transactions nor pages, and never extends a deadline. The router decides
// what becomes of a command that is handed back.
package lanes
