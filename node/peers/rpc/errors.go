package rpc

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

// Classify tells an error of a local replica in a form that can travel.
func Classify(err error) (Code, string) {
	var (
		routed   *NotLeaderError
		leader   *ctrler.NotLeaderError
		forbids  *placement.Refusal
		refusing *machine.RefusedError
	)
	switch {
	case errors.As(err, &routed):
		return CodeNotLeader, routed.Leader
	case errors.As(err, &leader):
		return CodeNotLeader, shard.NodeOf(leader.Leader)
	case errors.Is(err, consensus.ErrNotLeader):
		return CodeNotLeader, ""
	case errors.As(err, &forbids):
		return CodeForbidden, forbids.Text
	case errors.As(err, &refusing):
		return CodeOutcome, string([]byte{byte(refusing.Outcome)})
	case errors.Is(err, consensus.ErrInDoubt):
		return CodeInDoubt, err.Error()
	case errors.Is(err, ErrBehind):
		return CodeBehind, ""
	case errors.Is(err, consensus.ErrOverloaded), errors.Is(err, ErrOverloaded):
		return CodeOverloaded, err.Error()
	case errors.Is(err, consensus.ErrTooLarge), errors.Is(err, consensus.ErrClosed), errors.Is(err, group.ErrClosed),
		errors.Is(err, ctrler.ErrClosed), errors.Is(err, ctrler.ErrNotFormed), errors.Is(err, ErrRefused):
		return CodeRefused, err.Error()
	case errors.Is(err, ctrler.ErrNoConfig):
		return CodeNoConfig, ""
	default:
		return CodeFailed, err.Error()
	}
}

// Explain is the inverse of Classify: what the caller sees, whether the replica
// was its own or another node's.
func Explain(c Code, text string) error {
	switch c {
	case CodeNotLeader:
		return &NotLeaderError{Leader: text}
	case CodeRefused:
		return fmt.Errorf("%w: %s", ErrRefused, text)
	case CodeOverloaded:
		return fmt.Errorf("%w: %s", ErrOverloaded, text)
	case CodeInDoubt:
		return fmt.Errorf("%w: %s", consensus.ErrInDoubt, text)
	case CodeForbidden:
		return &placement.Refusal{Text: text}
	case CodeNoConfig:
		return ctrler.ErrNoConfig
	case CodeBehind:
		return ErrBehind
	case CodeOutcome:
		if len(text) == 1 {
			return &machine.RefusedError{Outcome: migrate.Outcome(text[0])}
		}
	}
	return fmt.Errorf("peer failed: %s", Clip(text))
}

// ErrBehind: the replica has not yet applied what the leader has committed.
var ErrBehind = fmt.Errorf("%w: the replica is behind", ErrRefused)
