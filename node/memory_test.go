package node

import (
	"testing"

	"shardkv/node/config"
)

// A setting that the sum left out would make the limit of the garbage collector too low.
func TestMemory(t *testing.T) {
	base := config.Default()
	base.Roles = config.Roles{Auto: true}
	base.Memory.Total = 64 << 30
	sum := PlanMemory(base).Sum()
	for what, change := range map[string]func(*config.Config){
		"memtable":      func(c *config.Config) { c.Memory.Memtable = config.MaxMemtable },
		"log cache":     func(c *config.Config) { c.Memory.LogCache *= 4 },
		"client output": func(c *config.Config) { c.Memory.ClientOutput *= 2 },
		"clients":       func(c *config.Config) { c.Client.MaxClients = 20_000 },
		"commands":      func(c *config.Config) { c.Memory.Commands *= 2 },
		"work":          func(c *config.Config) { c.Memory.Work *= 2 },
		"batches":       func(c *config.Config) { c.Memory.Batches *= 2 },
	} {
		c := base
		change(&c)
		if got := PlanMemory(c).Sum(); got <= sum {
			t.Errorf("more %s: %d MiB, before %d", what, got>>20, sum>>20)
		}
	}
	gateway := base
	gateway.Roles = config.Roles{}
	if got := PlanMemory(gateway).Sum(); got >= sum {
		t.Errorf("a gateway takes %d MiB, a replica %d", got>>20, sum>>20)
	}
}
