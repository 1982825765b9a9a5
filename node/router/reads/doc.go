// Package reads takes the reads of a node's connections to the replicas that execute them. A read
// changes nothing, so it needs no lane and may be repeated anywhere until its time is up.
//
// A segment of reads goes through these steps:
//
//  1. Its connection calls Set.Submit, where chooseRoute picks the route (route.go).
//  2. It waits in that route's Queue, in the outbox of the group that serves its shard (outbox.go).
//  3. A sender fills a message with the reads of many connections (send.go). Messages for leaders
//     leave together in a wave (waves.go), and help to confirm each other's terms (confirm.go).
//     Other messages go to a follower (replica.go).
//  4. The sender hands the replies out (answer.go). What is left unanswered gets a route anew,
//     at once if the answer was full, and after a pause if it was refused.
//     A large read goes back to its connection (large.go).
//
// Invariants:
//   - Reads are linearizable, executed by the leader or by a replica that has
//     come as far as the leader was after the read arrived. Only a connection
//     that sent READONLY reads older states, of this node's replica, by
//     MaxStaleness (0 by default) at most and never from before its own writes.
//   - The reads of a segment are answered in their order. One queue, sender or pause holds it at a time.
//   - A replica that cannot answer leaves its reads to the leader, and is passed
//     over for a while.
//
// It knows neither writes nor connections.
package reads
