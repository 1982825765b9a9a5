package memplan

import (
	"fmt"

	"shardkv/internal/changes"
	"shardkv/node/config"
	"shardkv/node/local/budget"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/router/paging"
)

// connection is what a client takes that sends and reads small commands:
// buffers of 16 and 32 KiB, stacks, and what the budget does not count.
const connection = 64<<10 + budget.Allowance

// Part is one use of memory.
type Part struct {
	What  string
	Bytes int64 // of one
	Times int
}

// Parts returns what each use may grow to.
func (p Plan) Parts() []Part {
	parts := []Part{
		{"reserve: the program, scripts, locks, blocked clients, moves, backups, calls to peers", p.reserve, 1},
		{"client connections", connection, p.Clients},
		{"clients: requests, subscriptions, unread replies and messages", p.Budget.Clients, 1},
		{"transactions, scripts, replies being written", p.Budget.Work, 1},
		{"writes that wait for their outcome", p.Budget.Commands, 1},
		// Buffers have an eighth of slack.
		{"the largest request, as it arrives and as it runs", p.arriving()/8*9 + p.Budget.Largest(), 1},
		{"keys that clients track", p.Tracking, 1},
	}
	if p.node.Replicas == 0 {
		return parts
	}
	stated := p.node.Stated
	return append(parts,
		Part{"large replies being built", p.Budget.Reads, 1},
		Part{"views that paged replies pin", paging.PinMemory, p.Pins},
		Part{"replicas: block cache", p.BlockCache, 1},
		p.ofReplicas("replicas: memtables", p.Shared.Memtables, 2*stated.Memtable),
		p.ofReplicas("replicas: log caches", p.Shared.LogCaches, stated.LogCache),
		p.ofReplicas("replicas: writes that wait for an entry", p.Shared.Queues, stated.Batches),
		Part{"replicas: entries that wait to be applied", p.Shared.Backlogs, 1},
		Part{"replicas: change streams", p.Shared.Rings, 1},
	)
}

func (p Plan) ofReplicas(what string, shared, each int64) Part {
	if shared == 0 {
		return Part{what, each, p.node.Replicas}
	}
	return Part{what, shared, 1}
}

// arriving returns the size of the largest command or MULTI that is read.
func (p Plan) arriving() int64 { return min(p.Budget.Largest(), budget.MaxRequest) }

// Sum adds the parts up.
func (p Plan) Sum() (bytes int64) {
	for _, part := range p.Parts() {
		bytes += part.Bytes * int64(part.Times)
	}
	return bytes
}

// Lowered describes the limits that would be higher without memory.total.
func (p Plan) Lowered() (lines []string) {
	count := func(what string, value, full int) {
		if value < full {
			lines = append(lines, fmt.Sprintf("%s: %d instead of %d", what, value, full))
		}
	}
	size := func(what string, value, full int64) {
		if value < full {
			lines = append(lines, fmt.Sprintf("%s: %.4g MiB instead of %d", what, float64(value)/mib, full/mib))
		}
	}
	full := p.node.plan(maxScale, maxScale)
	count("client.max_clients", p.Clients, full.Clients)
	size("one request, with what it reads and writes", p.Budget.Largest(), full.Budget.Largest())
	size("unread replies of all clients", budget.LargeShare(p.Budget.Clients), budget.LargeShare(full.Budget.Clients))
	size("one published message", pubsub.LargestPayload(p.Budget.Clients), pubsub.LargestPayload(full.Budget.Clients))
	count("keys that blocked clients wait for", p.AwaitedKeys, full.AwaitedKeys)
	if replicas := int64(p.node.Replicas); replicas > 0 {
		count("paged replies at once", p.Pins, full.Pins)
		size("change streams of all groups", p.Shared.Rings, replicas*changes.RingBytes)
	}
	return lines
}

// Source names the memory that the plan divides.
func (p Plan) Source() string {
	if p.node.Stated.Total != 0 {
		return fmt.Sprintf("the %d MiB of memory.total", p.node.Stated.Total/mib)
	}
	return fmt.Sprintf("the %d MiB of this host or container", p.node.Available/mib)
}

// Warnings says so if the stated sizes exceed the total although all others are at their least.
func (p Plan) Warnings() []string {
	if p.node.Stated.Total > p.node.Available && p.Shortage() == "" {
		return []string{fmt.Sprintf(`memory.total is %d MiB, but this host or container has %d MiB: lower it, or set it to "auto"`,
			p.node.Stated.Total/mib, p.node.Available/mib)}
	}
	statesNothing := p.node.Stated == config.Memory{} && p.node.Clients == 0
	if statesNothing || p.node.fits(minScale) {
		return nil
	}
	return []string{fmt.Sprintf("with the sizes stated in [memory] and client.max_clients the node may take %d MiB, which exceeds %s: "+
		"remove those keys, or give it more memory and raise memory.total", p.Sum()/mib, p.Source())}
}

// Shortage says what to do if this host has less memory than the plan, and is "" otherwise.
func (p Plan) Shortage() string {
	if p.Sum() <= p.node.Available {
		return ""
	}
	advice := `set memory.total to what the node may use, or to "auto"`
	if p.node.Stated.AutoTotal {
		advice = "give it more memory"
	} else if p.node.Stated.Total > p.node.Available {
		advice = "lower memory.total"
	}
	return fmt.Sprintf("under overload the node may take %d MiB, but this host or container has %d MiB: %s",
		p.Sum()/mib, p.node.Available/mib, advice)
}
