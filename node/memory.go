package node

import (
	"context"
	"log/slog"
	"os"
	"runtime/debug"

	"shardkv/internal/base/fairshare"
	"shardkv/node/config"
	"shardkv/node/local/budget"
	"shardkv/node/local/hostmem"
	"shardkv/node/local/memplan"
	"shardkv/store"
)

// PlanMemory returns how a node with this configuration divides its memory on this host.
func PlanMemory(c config.Config) memplan.Plan { return planMemory(c, 1) }

// planMemory is PlanMemory for one of so many nodes in this process.
func planMemory(c config.Config, nodes int) memplan.Plan {
	stated := c.Memory.Stated()
	if stated.AutoTotal {
		stated.Total = max(hostmem.AutoTotal()/int64(nodes), config.MinTotal)
	}
	return memplan.New(memplan.Node{
		Stated:    stated,
		Clients:   c.Client.MaxClients,
		Replicas:  mostGroups(c.Roles),
		Available: hostmem.Available() / int64(nodes),
	})
}

// openBudget makes the pools that requests and replicas draw from.
func (n *Node) openBudget(context.Context) error {
	n.budget = budget.New(n.memory.Budget)
	n.shared = fairshare.New(n.memory.Shared)
	n.blocks = store.NewCache(n.memory.BlockCache)
	return n.metrics.Registry.Register(n.budget)
}

// limitMemory sets the garbage collector up for so many nodes with one plan, as far as
// the environment leaves that open.
func limitMemory(plan memplan.Plan, nodes int, log *slog.Logger) {
	keepHeadroom()
	for _, warning := range plan.Warnings() {
		log.Warn(warning)
	}
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	if shortage := plan.Shortage(); shortage != "" && nodes == 1 { // Dev has no file to set the total in.
		log.Warn(shortage)
	}
	limit := plan.HeapLimit() * int64(nodes)
	debug.SetMemoryLimit(limit)
	log.Info("memory limit", "bytes", limit)
}
