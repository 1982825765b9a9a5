// Package interest decides which nodes a publisher may leave out. It is pure: times are
// arguments, in milliseconds of each node's own monotonic clock.
//
// A publisher sends a message to every node, unless it holds a lease from that node on a
// Filter that does not match. So a node that knows nothing, after a start or a partition,
// errs towards sending.
//
// A node confirms a subscription to a new topic only when every lease that it granted
// before is revoked or has expired. It then grants none for the length of a lease, so a
// burst of subscriptions costs one round of revocations, and a dead publisher one wait.
//
// A lease runs from before it was asked for, and its grantor counts a tenth longer, which
// covers clocks that run at different rates.
package interest
