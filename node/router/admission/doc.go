// Package admission bounds the work that a node has under way in each group.
//
// Without a bound, an overloaded group begins everything and finishes nothing: each step waits behind
// all the others until its transaction is given up and sent again. So a request first passes the gate
// of each group that it needs. The excess waits there in order, where it costs nothing and can still
// be refused for certain. Only much lighter requests may overtake. A request that has passed gets a whole timeout.
//
// A gate's limit follows the latency of the group's messages, and not that of the requests. A request
// may also wait for a lock, a move or another group. Such requests fill the gate without slowing
// the messages, so the limit grows until the others pass again. The exception is the class Forwards; see forwards.go.
//
// Nothing here affects safety.
package admission
