// Package blocking makes commands such as BLPOP and XREAD wait for data.
//
// A client waits at the node that it is connected to, in Waiters. That node registers a
// ticket for each key in the Registry of the key's leader. The registry queues tickets by
// age, evaluates their condition when they arrive and after each write to the key, and
// wakes the oldest, or many at once for a burst of data. The woken client then runs its command
// in the ordinary way. A new client first yields to those who wait.
//
// A client that probably has nothing to take sends a read, its probe, in the place of its command.
// If its keys span slots and others wait before it, even that is put off until its timeout.
//
// Safety does not depend on this package: a wake-up is a hint, and nothing here is logged.
// These rules keep clients from waiting beside an element:
//
//   - Conditions are level-triggered, so a write before the registration is not missed.
//   - Updates are numbered and renew a lease. After a gap, an error or a change of leader
//     the node sends all its tickets again, with their ages.
//   - A registry that cannot deliver a wake-up drops that node's tickets, which causes a gap.
//   - A woken ticket holds back the next ones until it is removed or registered again,
//     and at most for turnTimeout.
//   - A ticket goes to each new owner of its shard and to each group that a registry
//     names. It also stays where it was, so both sides of a move have it.
package blocking
