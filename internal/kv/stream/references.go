package stream

import (
	"bytes"
	"math"
	"math/bits"
	"slices"

	"shardkv/internal/kv"
)

// policy says how the removal of an entry treats the groups that refer to it.
type policy string

const (
	keepReferences   policy = "KEEPREF" // it stays pending; the same as no policy
	deleteReferences policy = "DELREF"  // it is acknowledged in every group
	onlyAcknowledged policy = "ACKED"   // it stays until every group has read and acknowledged it
)

func policyOf(word []byte) policy {
	for _, p := range []policy{keepReferences, deleteReferences, onlyAcknowledged} {
		if kv.IsWord(word, string(p)) {
			return p
		}
	}
	return ""
}

// The answers of XDELEX and XACKDEL for one ID.
const (
	notFound        = -1
	deleted         = 1
	stillReferenced = 2
)

// manyIDs is the kv.Spec.Alone of XDELEX and XACKDEL, whose replies grow with their IDs.
func manyIDs(c kv.Command) bool { return len(c.Args) > 128 }

// groupList has the open groups of a stream.
type groupList []*consumerGroup

func (x *stream) allGroups() (groups groupList) {
	x.eachGroup(func(g *consumerGroup) {
		g.stored = x.Stage.Keep(g.stored)
		groups = append(groups, g)
	})
	return groups
}

// deliveredToAll returns the highest ID that every group has reached.
func (groups groupList) deliveredToAll() streamID {
	last := maxID
	for _, g := range groups {
		if g.last.less(last) {
			last = g.last
		}
	}
	return last
}

func (groups groupList) pending(id streamID) bool {
	return slices.ContainsFunc(groups, func(g *consumerGroup) bool {
		return !id.less(g.oldest) && g.delivery(id).stored != nil
	})
}

// patience returns how many pending entries the trim of an XADD with ~ passes over. Only now and then
// does it pass them all, so that a large backlog costs each XADD about as much as a small one.
func (groups groupList) patience(added int64) int64 {
	var pending int64
	for _, g := range groups {
		pending += g.pending
	}
	period := int64(1) << bits.Len64(uint64(pending/nodeEntries)) // it changes seldom, so no turn is missed for long
	if added%period == 0 {
		return math.MaxInt64
	}
	return nodeEntries
}

// pendingCursor finds a group's pending entries among ascending IDs, with a scan for many at once.
type pendingCursor struct {
	group *consumerGroup
	ahead []streamID
	ended bool // nothing follows ahead
}

func (groups groupList) cursors() (all []*pendingCursor) {
	for _, g := range groups {
		all = append(all, &pendingCursor{group: g})
	}
	return all
}

func (c *pendingCursor) has(id streamID) bool {
	for len(c.ahead) > 0 && c.ahead[0].less(id) {
		c.ahead = c.ahead[1:]
	}
	if len(c.ahead) == 0 && !c.ended {
		c.group.deliveries(id, maxID, nil, func(d delivery) bool {
			c.ahead = append(c.ahead, d.id)
			return len(c.ahead) < nodeEntries
		})
		c.ended = len(c.ahead) < nodeEntries
	}
	return len(c.ahead) > 0 && c.ahead[0] == id
}

// release applies a policy to an entry, and says whether it may be removed.
func (groups groupList) release(id streamID, p policy) bool {
	switch p {
	case onlyAcknowledged:
		return !groups.deliveredToAll().less(id) && !groups.pending(id)
	case deleteReferences:
		for _, g := range groups {
			g.acknowledge(g.delivery(id))
		}
	}
	return true
}

func (groups groupList) save() {
	for _, g := range groups {
		g.save()
	}
}

// deletion is a call of XDELEX or XACKDEL.
type deletion struct {
	policy policy
	ids    [][]byte
}

func parseDeletion(s *kv.Stage, args [][]byte) (d deletion) {
	for len(args) > 0 && !s.Failed() {
		switch word := args[0]; {
		case d.policy == "" && policyOf(word) != "":
			d.policy = policyOf(word)
			args = args[1:]
		case len(args) > 1 && kv.IsWord(word, "IDS"):
			n, ok := kv.ParseInt(args[1])
			if !ok || n < 1 {
				s.Fail("ERR Number of IDs must be a positive integer")
			} else if n > int64(len(args)-2) {
				s.Fail("ERR The `numids` parameter must match the number of arguments")
			} else {
				d.ids, args = args[2:2+n], args[2+n:]
			}
		default:
			s.Fail(kv.TextSyntax)
		}
	}
	if d.ids == nil {
		s.Fail("ERR IDS option is required")
	}
	return d
}

func (d deletion) usesOtherGroups() bool {
	return d.policy == deleteReferences || d.policy == onlyAcknowledged
}

func (d deletion) noneFound() kv.Reply {
	return kv.ArrayOf(slices.Repeat([]kv.Reply{kv.IntReply(notFound)}, len(d.ids))...)
}

// apply answers for each ID, and then saves the stream and the groups.
func (d deletion) apply(x *stream, groups groupList, answer func(streamID) int64) kv.Reply {
	before := x.Len
	answers := make([]kv.Reply, len(d.ids))
	for i, arg := range d.ids {
		answers[i] = kv.IntReply(answer(idArg(x.Stage, arg)))
	}
	groups.save()
	x.finishDeleting(before)
	if x.Len < before {
		x.Notify(kv.EventXDel)
	}
	return kv.ArrayOf(answers...)
}

func xdelex(s *kv.Stage) kv.Reply {
	x := openStream(s, s.Args[0])
	d := parseDeletion(s, s.Args[1:])
	if !x.Exists() {
		return d.noneFound()
	}
	var groups groupList
	if d.usesOtherGroups() {
		groups = x.allGroups()
	}
	return d.apply(x, groups, func(id streamID) int64 {
		switch {
		case !groups.release(id, d.policy):
			return stillReferenced
		case x.deleteEntry(id):
			return deleted
		}
		return notFound
	})
}

func xackdel(s *kv.Stage) kv.Reply {
	x := openStream(s, s.Args[0])
	d := parseDeletion(s, s.Args[2:])
	own := x.group(s.Args[1])
	if own == nil {
		return d.noneFound()
	}
	groups := groupList{own}
	if d.usesOtherGroups() {
		others := slices.DeleteFunc(x.allGroups(), func(g *consumerGroup) bool { return bytes.Equal(g.name, own.name) })
		groups = append(groups, others...)
	}
	return d.apply(x, groups, func(id streamID) int64 {
		pending := own.delivery(id)
		if pending.stored == nil {
			return notFound
		}
		own.acknowledge(pending)
		if !groups.release(id, d.policy) {
			return stillReferenced
		}
		x.deleteEntry(id)
		return deleted
	})
}
