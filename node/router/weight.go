package router

import (
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/lanes"
	"shardkv/node/router/overload"
)

// These functions describe a request to serve, and put its weight by group into Conn.ticket.

// A weight of 1 is a small SET. Weights need only be rough, since the limits adapt.
const (
	bytesPerWeight = 1 << 10
	heavyWeight    = 16 // of a transaction, or a command whose cost its arguments do not show
	weighedKeys    = 32

	commandOverhead = 256 // the memory of a write on a lane, beside its bytes
)

func weightOf(cmd *kv.Command, size int) int {
	weight := 1 + max(len(cmd.Args)-1, 0)/2 + size/bytesPerWeight
	if cmd.Op.Spec().OnCollections() && !cmd.Has(kv.FlagFast) {
		weight += heavyWeight
	}
	return weight
}

func (r *Router) writeClass(cmds []kv.Command) overload.Class {
	return overload.WritesTo(r.cfg.Caches().FilledBy(cmds))
}

// weighRound leaves out the reads after READONLY, which must go on while their leader is silent.
func (c *Conn) weighRound(cmds []kv.Command, shards []shard.ID, readOnly bool) (r request) {
	writeClass, written := c.r.writeClass(cmds), 0
	for i := range cmds {
		class, size := overload.Reads, cmds[i].Size()
		if cmds[i].IsWrite() {
			class = writeClass
			written += size
			r.memory += size + commandOverhead
			r.home = shards[i]
		} else if readOnly {
			continue
		}
		c.ticket.Add(c.r.dispatcher.Serving(shards[i]), class, weightOf(&cmds[i], size))
	}
	r.writes = written > 0
	c.noteWritten(written)
	return r
}

// weighAtomic divides commands that take effect together among the groups of their keys. It also
// returns the memory that they would take on a lane.
func (c *Conn) weighAtomic(cmds []kv.Command, keys int, shardOf func(key int) shard.ID) (r request, memory int) {
	weight, written := 0, 0
	for i := range cmds {
		size := cmds[i].Size()
		weight += weightOf(&cmds[i], size)
		if cmds[i].IsWrite() {
			written += size
			memory += size + commandOverhead
		}
	}
	class := overload.Reads
	if written > 0 {
		class = c.r.writeClass(cmds)
	}
	c.divide(weight, class, keys, shardOf)
	c.noteWritten(written)
	return request{writes: written > 0}, memory
}

// weighLocated is weighAtomic for the commands that locate was given.
func (c *Conn) weighLocated(cmds []kv.Command) (r request, memory int) {
	return c.weighAtomic(cmds, len(c.shards), func(key int) shard.ID { return c.shards[key] })
}

// weighUnbatched leaves out a large command, which queues with its like and waits much longer for that.
func (c *Conn) weighUnbatched(cmds []kv.Command) request {
	keys := cmds[0].Keys()
	packed, _ := cmds[0].Packed()
	if coordinator.IsLarge(max(cmds[0].Size(), packed), len(keys)) {
		return request{writes: cmds[0].IsWrite()}
	}
	r, _ := c.weighAtomic(cmds, len(keys), func(key int) shard.ID { return c.r.keys().Of(keys[key]) })
	return r
}

// weighTransaction likewise leaves out a large one.
func (c *Conn) weighTransaction(req *coordinator.Request) request {
	if len(req.Keys) > 0 && !req.Large() {
		class := overload.Reads
		if !req.ReadOnly {
			class = c.r.writeClassOf(req.Keys[0].DB)
		}
		weight := heavyWeight + len(req.Keys) + req.Bytes/bytesPerWeight
		c.divide(weight, class, len(req.Keys), func(key int) shard.ID { return c.r.keys().Of([]byte(req.Keys[key].Name)) })
	}
	if req.Receipt != nil {
		c.ticket.Kind = overload.Forwarded
	}
	return request{writes: !req.ReadOnly, timeout: max(c.r.cfg.Timeout, req.Timeout)}
}

// weighForward has a chain wait at its sender only while its leader is overloaded, or clients give up
// in the leader's queue for its first key. It also returns the class of the chain's message.
func (c *Conn) weighForward(keys []kv.Key) (request, overload.Class) {
	gates, gid, class := c.r.Gates(), c.r.groupOf(keys[0]), c.forwardClass(keys)
	if ofKey := overload.ForwardsOf(keys[0]); class != overload.Unmetered && gates.Limits(gid, ofKey) {
		class = ofKey
	}
	if class != overload.Unmetered && gates.Limits(gid, class) {
		c.ticket.Add(gid, class, heavyWeight+len(keys))
	}
	return request{writes: true, timeout: c.r.cfg.Timeout}, class
}

// forwardClass leaves a forwarded chain Unmetered if it may wait for a second group or for a cache,
// since such a wait must not slow the sender's other chains.
func (c *Conn) forwardClass(keys []kv.Key) overload.Class {
	if len(keys) == 0 || c.SpansGroups(keys) || c.r.writeClassOf(keys[0].DB) != overload.Writes {
		return overload.Unmetered
	}
	return overload.Forwards
}

// divide adds the weight of a request to the groups of its first keys, which stand for the others.
func (c *Conn) divide(weight int, class overload.Class, keys int, shardOf func(key int) shard.ID) {
	keys = min(keys, weighedKeys)
	for key := range keys {
		c.ticket.Add(c.r.dispatcher.Serving(shardOf(key)), class, max(weight/keys, 1))
	}
}

func (c *Conn) noteWritten(bytes int) {
	if bytes >= lanes.LargeWrite {
		c.ticket.Kind = overload.LargeWrite
	}
}

func (r *Router) writeClassOf(db uint8) overload.Class {
	return overload.WritesTo(r.cfg.Caches().Intersect(kv.DBSetOf(db)))
}
