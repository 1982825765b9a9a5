// Package control has the calls that form and change the cluster: configs, voters and repairs.
package control

import (
	"shardkv/internal/transport"
	"shardkv/node/peers/calls"
	"shardkv/node/peers/rpc"
)

// Service makes and answers these calls.
type Service struct {
	Calls    *calls.Caller
	AutoJoin bool // this node's setting of groups.auto_join
	Name     func(node string) string
}

// Serve answers the other nodes.
func (x *Service) Serve() {
	x.Calls.Handle(transport.KindChange, rpc.Whole(x.changeHere))
	x.Calls.Handle(transport.KindAssent, rpc.Whole(x.assentHere))
	x.Calls.Handle(transport.KindProgress, rpc.Whole(x.progressHere))
	x.Calls.Handle(transport.KindRepair, rpc.Whole(x.repairHere))
	x.Calls.Handle(transport.KindAbandon, rpc.Whole(x.abandonHere))
	x.Calls.Handle(transport.KindRepairs, rpc.Whole(x.repairsHere))
	x.Calls.Handle(transport.KindRemove, rpc.Whole(x.removeHere))
	x.Calls.Handle(transport.KindRemoveNodes, rpc.Whole(x.removeNodesHere))
	x.Calls.Handle(transport.KindUsers, rpc.Whole(x.editUsersHere))
	x.Calls.Handle(transport.KindConfigure, rpc.Whole(x.configureHere))
	x.Calls.Handle(transport.KindEditCaches, rpc.Whole(x.editCachesHere))
	x.Calls.Handle(transport.KindEditFeeds, rpc.Whole(x.editFeedsHere))
	x.Calls.Handle(transport.KindPromise, x.servePromise)
}
