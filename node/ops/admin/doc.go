// Package admin answers an operator's questions about the whole cluster and
// carries out changes to it: status with its plan and warnings, shards, verify, configs,
// node leave, remove and drain, rebalance pause and resume, and migrations cancel. It also
// derives the wanted voter counts from the nodes' reports.
//
// It keeps no state and asks every node, its own too, through package peers. A
// node that hangs costs only a share of the deadline and is reported as silent.
//
// It must not know HTTP, or how this node runs its replicas.
package admin
