package peers

import (
	"errors"
	"fmt"

	"shardkv/ctrler"
	"shardkv/ctrler/placement"
	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/consensus"
	"shardkv/internal/shard"
	"shardkv/migrate"
	"shardkv/node/peers/internal/rpc"
)

// Refusals: what was asked was certainly not done. Any other error of a call
// that writes leaves that open.
var (
	// ErrRefused: certainly not delivered, or not accepted by the other side.
	ErrRefused = errors.New("refused")
	// ErrOverloaded: refused since too much waits there.
	ErrOverloaded = fmt.Errorf("%w: overloaded", ErrRefused)
)

// NotLeaderError: refused by a replica that does not lead its group, or by a
// node without a replica of it.
type NotLeaderError struct{ Leader string } // node id of the leader, "" if unknown

func (e *NotLeaderError) Error() string { return "refused: not the leader" }

// Unwrap makes it a refusal.
func (e *NotLeaderError) Unwrap() error { return ErrRefused }

// classify tells an error of a local replica in a form that can travel.
func classify(err error) (rpc.Code, string) {
	var (
		routed   *NotLeaderError
		leader   *ctrler.NotLeaderError
		forbids  *placement.Refusal
		refusing *machine.RefusedError
	)
	switch {
	case errors.As(err, &routed):
		return rpc.CodeNotLeader, routed.Leader
	case errors.As(err, &leader):
		return rpc.CodeNotLeader, shard.NodeOf(leader.Leader)
	case errors.Is(err, consensus.ErrNotLeader):
		return rpc.CodeNotLeader, ""
	case errors.As(err, &forbids):
		return rpc.CodeForbidden, forbids.Text
	case errors.As(err, &refusing):
		return rpc.CodeOutcome, string([]byte{byte(refusing.Outcome)})
	case errors.Is(err, consensus.ErrInDoubt):
		return rpc.CodeInDoubt, err.Error()
	case errors.Is(err, ErrBehind):
		return rpc.CodeBehind, ""
	case errors.Is(err, consensus.ErrOverloaded), errors.Is(err, ErrOverloaded):
		return rpc.CodeOverloaded, err.Error()
	case errors.Is(err, consensus.ErrTooLarge), errors.Is(err, consensus.ErrClosed), errors.Is(err, group.ErrClosed),
		errors.Is(err, ctrler.ErrClosed), errors.Is(err, ctrler.ErrNotFormed), errors.Is(err, ErrRefused):
		return rpc.CodeRefused, err.Error()
	case errors.Is(err, ctrler.ErrNoConfig):
		return rpc.CodeNoConfig, ""
	default:
		return rpc.CodeFailed, err.Error()
	}
}

// explain is the inverse of classify: what the caller sees, whether the replica
// was its own or another node's.
func explain(c rpc.Code, text string) error {
	switch c {
	case rpc.CodeNotLeader:
		return &NotLeaderError{Leader: text}
	case rpc.CodeRefused:
		return fmt.Errorf("%w: %s", ErrRefused, text)
	case rpc.CodeOverloaded:
		return fmt.Errorf("%w: %s", ErrOverloaded, text)
	case rpc.CodeInDoubt:
		return fmt.Errorf("%w: %s", consensus.ErrInDoubt, text)
	case rpc.CodeForbidden:
		return &placement.Refusal{Text: text}
	case rpc.CodeNoConfig:
		return ctrler.ErrNoConfig
	case rpc.CodeBehind:
		return ErrBehind
	case rpc.CodeOutcome:
		if len(text) == 1 {
			return &machine.RefusedError{Outcome: migrate.Outcome(text[0])}
		}
	}
	return fmt.Errorf("peer failed: %s", rpc.Clip(text))
}

// hinted puts the leader that a replica follows into its refusal.
func hinted(g Group, err error) error {
	if err == nil {
		return nil
	}
	if c, text := classify(err); c == rpc.CodeNotLeader && text == "" {
		hint := shard.NodeOf(g.Raft().LeaderID)
		if hint == shard.NodeOf(g.ServerID()) {
			hint = "" // it leads, but does not serve yet
		}
		return &NotLeaderError{Leader: hint}
	}
	return err
}

// local turns an error of this node's own replica into what a remote one's would be.
func local(g Group, err error) error {
	if err == nil {
		return nil
	}
	return explain(classify(hinted(g, err)))
}
