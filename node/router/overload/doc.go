// Package overload bounds the work that a node has under way in each group.
//
// Without a bound, an overloaded group begins everything and finishes nothing: each step waits behind
// all the others until its transaction is given up and sent again. So a request first passes the gate
// of each group that it needs. The excess waits there, where it costs nothing and can still be refused
// for certain. A request that has passed gets a whole timeout.
//
// A gate follows these rules:
//
//   - Package limit chooses how much may pass, by how long the work that has passed is kept waiting.
//   - Each size of request has a queue of its own, so a flood of heavy ones does not shut out the light ones.
//   - A queue serves the oldest first, unless clients hang up (package waitlist). Those that it then
//     passes over are refused early. If clients hang up behind the gate, the limit is also cut.
//   - A request that has waited for most of a timeout passes if the group is only slow or silent.
//     If the group is overloaded, the request is refused after a whole timeout.
//
// A gate measures the group's messages, and not the requests. A request may also wait for a lock, a
// move or another group. Such requests fill the gate without slowing the messages, so the limit grows until
// the others pass again.
//
// Nothing here affects safety.
package overload
