package delivery

import (
	"fmt"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// Reason is why an attempt was refused. It becomes the text of the reply if
// the command's time is up.
type Reason struct {
	Cause Cause
	Group shard.GID
	Shard shard.ID
}

// Cause is the kind of a Reason.
type Cause uint8

const (
	Late Cause = iota // nothing has refused it
	NoOwner
	NoLeader
	Moving
	NotOwned
	Overloaded
	Unreachable
	Closing
	Misrouted
	Upgrading
	Throttled
	Locked
)

// ReasonOf says why a group did not execute what was sent to it for a shard, by a code
// that is not machine.OK.
func ReasonOf(code machine.Code, gid shard.GID, s shard.ID) Reason {
	switch code {
	case machine.Moving:
		return Reason{Moving, gid, s}
	case machine.Unsupported:
		return Reason{Upgrading, gid, s}
	case machine.Throttled:
		return Reason{Throttled, gid, s}
	case machine.Locked:
		return Reason{Locked, gid, s}
	case machine.WrongGroup:
		return Reason{NotOwned, gid, s}
	default:
		return Reason{Misrouted, gid, s}
	}
}

// Text maps every reason to its reply.
func (w Reason) Text() string {
	switch w.Cause {
	case NoOwner:
		return fmt.Sprintf("CLUSTERDOWN Hash slot not served: no group owns shard %d", w.Shard)
	case NoLeader:
		return fmt.Sprintf("CLUSTERDOWN group %d has no leader that this node knows", w.Group)
	case Moving:
		return fmt.Sprintf("TRYAGAIN shard %d is still moving to group %d", w.Shard, w.Group)
	case NotOwned:
		return fmt.Sprintf("TRYAGAIN group %d does not own shard %d yet or any more", w.Group, w.Shard)
	case Overloaded:
		return fmt.Sprintf("TRYAGAIN group %d is overloaded", w.Group)
	case Unreachable:
		return fmt.Sprintf("TRYAGAIN the leader of group %d was not reached", w.Group)
	case Misrouted:
		return fmt.Sprintf("ERR this node and group %d disagree about the keys of shard %d", w.Group, w.Shard)
	case Upgrading:
		return fmt.Sprintf("TRYAGAIN group %d has not yet reached the cluster version of this command: see shardkv status", w.Group)
	case Throttled:
		return fmt.Sprintf("TRYAGAIN writes to shard %d are slowed until its move has caught up, or for a backup or a transaction", w.Shard)
	case Locked:
		return "TRYAGAIN a key is locked by a transaction"
	case Closing:
		return "TRYAGAIN this node is shutting down"
	default:
		return "TRYAGAIN not executed within the client timeout: the request is too slow, or the node is overloaded"
	}
}

// Err returns the error of a request that is given up for this reason.
func (w Reason) Err() kv.ReplyError {
	if w.Cause == Misrouted {
		return kv.ReplyError{Code: kv.Final, Text: w.Text()}
	}
	return kv.ReplyError{Code: kv.Unavailable, Text: w.Text()}
}

// Reply returns Err as the reply to a plain command. A lock has a code of its own there, since
// the command can still go another way.
func (w Reason) Reply() kv.Reply {
	if w.Cause == Locked {
		return kv.CodedError(kv.Locked, w.Text())
	}
	return w.Err().Reply()
}
