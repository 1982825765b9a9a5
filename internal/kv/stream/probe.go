package stream

import (
	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// A probe is a read with the arguments of XREADGROUP or XAUTOCLAIM. If that command would only
// mark its consumer as seen, the probe has the same reply, and the leader remembers the time.
const (
	opXReadGroup = 218
	opXAutoClaim = 223
	opReadProbe  = 41
	opClaimProbe = 42
)

// Otherwise a probe answers with one of these statuses.
const (
	StatusUnread = "unread" // there are new entries
	statusWrites = "writes" // the command has something else to write, or fails
)

// A new leader knows only the logged times, so a poll is logged if the last one is so many ms old.
// Programs delete consumers that look idle, which loses something only if they have pending entries.
const (
	logPollAfter        = 600_000
	logPendingPollAfter = 60_000
)

const probeFlags = kv.FlagReadOnly | kv.FlagIdleTimes | kv.FlagInternal

// Probes are the rows of the probes.
var Probes = []kv.Spec{
	{Op: opReadProbe, Version: version.V4, Name: "xreadgroup-probe", Arity: -7, Flags: probeFlags, FindKeys: streamKeys, Run: probeRead},
	{Op: opClaimProbe, Version: version.V4, Name: "xautoclaim-probe", Arity: -6, Flags: probeFlags, Keys: kv.OneKey, Run: probeClaim},
}

// Probe returns the probe of a command, if it has one.
func Probe(c kv.Command) (probe kv.Command, ok bool) {
	switch c.Op {
	case opXReadGroup:
		return kv.Command{Op: opReadProbe, DB: c.DB, Args: c.Args}, true
	case opXAutoClaim:
		return kv.Command{Op: opClaimProbe, DB: c.DB, Args: c.Args}, true
	}
	return kv.Command{}, false
}

// ProbeEach returns a probe for each stream of an XREADGROUP that has several. The probe of them
// all may run as a transaction, which tells no leader that the consumer was seen.
func ProbeEach(c kv.Command) (probes []kv.Command) {
	if c.Op != opXReadGroup {
		return nil
	}
	o := streamOptions(c)
	if len(o.keys) == 1 {
		return nil
	}
	group, streams := []byte("GROUP"), []byte("STREAMS")
	for i, key := range o.keys {
		args := [][]byte{group, o.group, o.consumer, streams, key, o.ids[i]}
		probes = append(probes, kv.Command{Op: opReadProbe, DB: c.DB, Args: args})
	}
	return probes
}

func probeRead(s *kv.Stage) kv.Reply {
	o := parseRead(s)
	var items []kv.Reply
	for i, key := range o.keys {
		g := openStream(s, key).group(o.group)
		if g == nil || !g.recordPoll(o.consumer) {
			return kv.StatusReply(statusWrites)
		}
		after, history := historyStart(s, o.ids[i])
		switch {
		case history && g.hasPendingAfter(g.consumer(o.consumer, false), after):
			return kv.StatusReply(statusWrites)
		case history:
			items = append(items, kv.BulkReply(key), kv.ArrayOf())
		case g.stream.hasAfter(g.last):
			return kv.StatusReply(StatusUnread)
		}
	}
	return streamsReply(items)
}

func (g *consumerGroup) hasPendingAfter(c *consumer, id streamID) (found bool) {
	g.deliveries(id.next(), maxID, c, func(delivery) bool {
		found = true
		return false
	})
	return found
}

func probeClaim(s *kv.Stage) kv.Reply {
	c := parseAutoClaim(s)
	g := namedGroup(s)
	if g == nil || !g.recordPoll(s.Args[2]) {
		return kv.StatusReply(statusWrites)
	}
	writes := false
	reply := c.scan(g, func(d delivery) bool {
		_, exists := g.stream.Get(d.id.sub(streamEntryRow))
		writes = !exists || since(s, d.time) >= c.minIdle
		return !writes
	})
	if writes {
		return kv.StatusReply(statusWrites)
	}
	return reply
}

// recordPoll tells the leader of a consumer's poll. It returns false if the poll must be logged instead.
func (g *consumerGroup) recordPoll(name []byte) bool {
	s, c := g.stream.Stage, g.consumer(name, false)
	if c == nil {
		return false
	}
	if age := since(s, c.seen); age >= logPollAfter || c.pending > 0 && age >= logPendingPollAfter {
		return false
	}
	if s.Leader.Polls != nil {
		s.Leader.Polls.Record(g.pollID(c), s.Now+s.Leader.Ahead)
	}
	return true
}

// lastSeen returns the time of a consumer's last attempt, logged or not.
func (g *consumerGroup) lastSeen(c *consumer) int64 {
	if polls := g.stream.Stage.Leader.Polls; polls != nil {
		return max(c.seen, polls.Last(g.pollID(c)))
	}
	return c.seen
}

func (g *consumerGroup) pollID(c *consumer) uint64 {
	x := g.stream
	id := wire.AppendUvarints(nil, uint64(x.Stage.DB), x.ID, g.serial)
	return kv.Hash48(append(wire.AppendBytes(id, x.Key), c.name...))
}
