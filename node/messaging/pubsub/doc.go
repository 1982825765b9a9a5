// Package pubsub delivers messages to the subscribers of all nodes.
//
// A subscription exists only at its client's node, and a message goes to every live node
// that may have one. A node that publishes learns which have none
// (package interest). An idle cluster sends nothing.
//
// A node has one numbered batch in flight to each peer, and the peer ignores numbers that
// it has passed. That gives order and at most one delivery. Nothing is stored. A
// large message is a batch of several calls.
//
// A publisher waits for the peers' counts of receivers, which also slows it to their pace.
// A peer that fails or takes too long for what it was sent is lagging: it is still sent what fits
// its queue, but nobody waits for it until it has caught up.
//
// A subscriber that may have missed a message is disconnected. The peer learns of a dropped
// message before it gets a later one (package gaps).
package pubsub
