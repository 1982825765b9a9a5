package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/node/api"
	"shardkv/node/peers"
)

const (
	// goodbyeBound is how long telling the others may take.
	goodbyeBound = 3 * time.Second
	// answerFirst lets the answer of a node leave reach its caller before the
	// process ends.
	answerFirst = 200 * time.Millisecond
	// forgotten is the age at which no node goes by a report any more in which
	// this one still offered its replicas: the others ask every second, and a
	// leader acts on what it heard.
	forgotten = 1500 * time.Millisecond
)

// errLeft ends the process of a node that has left for good.
var errLeft = errors.New("this node has left the cluster for good")

// Leave takes this node out of its Raft groups and the gossip, for good, and
// returns what becomes of the groups.
func (c cluster) Leave(ctx context.Context) (groups []api.Left, err error) {
	n := c.n
	if n.id.known().ID == "" {
		return nil, api.Unavailable("the cluster has not formed: there is nothing to leave")
	}
	seats, silent := n.seats(ctx)
	if len(silent) > 0 {
		return nil, api.Refused("no replica of %s answers, so nobody can say whether it can do without this node: start its other nodes first", silent[0])
	}
	for _, s := range seats {
		if err := s.free(); err != nil {
			return nil, err
		}
		if g, votes := s.leaves(n.voters(s.gid)); votes && !slices.Contains(groups, g) {
			groups = append(groups, g)
		}
	}
	if !n.leaving.CompareAndSwap(false, true) {
		return nil, api.Refused("this node is leaving already")
	}
	n.handOver()
	if err := n.giveUp(ctx, seats); err != nil {
		n.leaving.Store(false)
		return nil, err
	}
	if err := n.id.leave(); err != nil {
		n.leaving.Store(false) // the groups take it in again
		return nil, api.InDoubt("this node cannot write down that it has left: %v; make room, or its data directory writable, and try again", err)
	}
	if err := n.list.Leave(goodbyeBound); err != nil {
		n.log.Warn("gossip was not told", "reason", err)
	}
	n.log.Info("this node has left the cluster for good and ends")
	time.AfterFunc(answerFirst, func() { n.fail(errLeft) })
	return groups, nil
}

// giveUp has the seats removed until no group takes this node in again, which a
// leader does that goes by an old report.
func (n *Node) giveUp(ctx context.Context, seats []seat) error {
	for len(seats) > 0 {
		for _, s := range seats {
			if err := n.peers.Remove(ctx, s.gid, s.server); err != nil {
				return api.InDoubt("%s still counts this node: %v; try again", api.GroupName(s.gid), err)
			}
		}
		select {
		case <-time.After(forgotten):
		case <-ctx.Done():
			return api.InDoubt("%s may still count this node: try again", api.GroupName(seats[0].gid))
		}
		seats, _ = n.seats(ctx) // a group that is silent now has let it go before
	}
	return nil
}

// seat is this node's membership of one Raft group.
type seat struct {
	gid     shard.GID
	node    string // this one
	server  string
	members []consensus.Server
	answers map[string]bool // node ids of those that run a replica
}

// seats lists this node's seats in all Raft groups, as their leaders see them, and
// names the groups of its roles of which nobody answers.
func (n *Node) seats(ctx context.Context) (seats []seat, silent []string) {
	ctx, cancel := context.WithTimeout(ctx, api.StatusBudget)
	defer cancel()
	p := picture{n, n.gather(ctx)}
	formed := n.peers.Registry().Groups
	for _, gid := range append([]shard.GID{0}, p.groups()...) {
		replicas := p.replicas(gid)
		seats = append(seats, seatsOf(n.id.self.ID, gid, replicas)...)
		if _, exists := formed[gid]; len(replicas) == 0 && n.takesPart(gid, exists) {
			silent = append(silent, api.GroupName(gid))
		}
	}
	return seats, silent
}

// takesPart says whether a group may count on this node; one that has not formed
// counts on nobody.
func (n *Node) takesPart(gid shard.GID, formed bool) bool {
	if gid == 0 {
		return n.cfg.Roles.Ctrler // the cluster has formed
	}
	return formed && n.replicas[gid] != nil
}

// seatsOf lists a node's seats in a group, given the replicas that answer. The
// server ids come from the group: the node does not know its own one if that
// replica is damaged, and an older one may still be counted beside its present one.
func seatsOf(node string, gid shard.GID, replicas map[string]peers.Replica) (seats []seat) {
	b, _ := best(replicas)
	s := seat{gid: gid, node: node, members: b.Servers, answers: map[string]bool{}}
	for other := range replicas {
		s.answers[other] = true
	}
	for _, m := range b.Servers {
		if shard.NodeOf(m.ID) == node {
			s.server = m.ID
			seats = append(seats, s)
		}
	}
	return seats
}

// free says why the group cannot do without this node, or nil.
func (s seat) free() error {
	voting, voters, live, _ := s.count()
	switch {
	case !voting || live > voters/2:
		return nil
	case voters == 0:
		return api.Refused("this node is the only voter of %s: nobody could lead it any more", api.GroupName(s.gid))
	default:
		return api.Refused("%s would lose its live majority: %d of its other voters answer, %d of %d are needed: start the others first",
			api.GroupName(s.gid), live, voters/2+1, voters)
	}
}

// leaves says what becomes of the group without this node, if that votes. Further
// copies that answer take its place.
func (s seat) leaves(wanted int) (_ api.Left, votes bool) {
	voting, voters, live, copies := s.count()
	more := min(copies, max(0, wanted-voters))
	voters, live = voters+more, live+more
	return api.Left{GID: uint32(s.gid), Voters: voters, Wanted: wanted, Tolerates: live - (voters/2 + 1)}, voting
}

// count says whether this node votes, how many others do, how many of them
// answer, and how many others answer that only keep a copy.
func (s seat) count() (voting bool, voters, live, copies int) {
	for _, m := range s.members {
		node := shard.NodeOf(m.ID)
		switch {
		case node == s.node:
			voting = voting || m.Voter
		case m.Voter:
			voters++
			if s.answers[node] {
				live++
			}
		case s.answers[node]:
			copies++
		}
	}
	return voting, voters, live, copies
}
