// Package memplan divides a node's memory into the sizes of its pools, caches and limits.
//
// All sizes grow with one scale, each up to a maximum. The plan takes the largest scale at which
// their sum fits memory.total. A size that the file states is fixed, so the others make room for it.
// Without a stated total, the host's memory sets the scale of the caches, and every limit has its maximum.
//
// A plan bounds what a node admits and keeps, never what a replica applies. The nodes of one
// cluster may therefore have different totals.
package memplan
