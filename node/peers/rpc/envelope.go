package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// Requests and answers begin with callVersion; an answer goes on with a code.
const callVersion = 1

// replyRoom is what the answer to a few writes takes, in bytes: it then need not grow.
const replyRoom = 64

// Code is the status of a reply.
type Code byte

const (
	CodeOK         Code = iota
	CodeNotLeader       // text: node id of the leader, "" if unknown
	CodeRefused         // certainly not done
	CodeOverloaded      // certainly not done
	CodeInDoubt         // may have been done, or may still be
	CodeForbidden       // the ctrler's rules say no
	CodeNoConfig        // number above the newest
	CodeOutcome         // text: one byte, a migrate.Outcome
	CodeFailed          // anything else
	CodeBehind          // certainly not done: the replica is behind
)

const (
	maxText = 512 // bytes of an error's text
	// MaxGroups bounds the groups of a message.
	MaxGroups = 10_000
)

// NewRequest begins a request with room for size more bytes.
func NewRequest(size int) []byte { return append(make([]byte, 0, size+1), callVersion) }

// GroupRequest begins a request for a group.
func GroupRequest(gid shard.GID) []byte { return binary.AppendUvarint(NewRequest(31), uint64(gid)) }

// Handler reads a request from r and appends the reply to b. It must decode the
// whole request before it acts, because a malformed one is reported as refused.
type Handler func(ctx context.Context, from string, r *wire.Reader, b []byte) ([]byte, error)

// Serve runs a handler and returns the reply.
func Serve(ctx context.Context, from string, req []byte, h Handler) []byte {
	r := wire.NewReader(req)
	r.Version(callVersion, "peer request")
	b, err := append(make([]byte, 0, replyRoom), callVersion, byte(CodeOK)), r.Err()
	if err == nil {
		b, err = h(ctx, from, r, b)
	}
	if err == nil {
		return b
	}
	c, text := Classify(err)
	if errors.Is(err, wire.ErrMalformed) {
		c = CodeRefused
	}
	return append([]byte{callVersion, byte(c)}, text[:min(len(text), maxText)]...)
}

// Body returns the body of a reply, or the error that its status stands for.
func Body(reply []byte) (*wire.Reader, error) {
	r := wire.NewReader(reply)
	r.Version(callVersion, "peer answer")
	c := Code(r.Byte())
	if r.Err() != nil {
		return nil, r.Err()
	}
	if c != CodeOK {
		return nil, Explain(c, string(r.Rest()))
	}
	return r, nil
}

// Decode reads the whole body of a reply, unless the call failed with err.
func Decode[T any](body *wire.Reader, err error, read func(*wire.Reader) T) (v T, _ error) {
	if err != nil {
		return v, err
	}
	v = read(body)
	return v, Finish(body)
}

// Finish checks that a body was read to its end. Its error is no refusal: the call
// was executed.
func Finish(body *wire.Reader) error {
	if err := body.Close(); err != nil {
		return fmt.Errorf("peer answer: %w", err)
	}
	return nil
}

// Count reads the number of items that follow: up to most, of at least size bytes each.
func Count(r *wire.Reader, size, most int) int {
	n := r.Count(size)
	if n > most {
		r.Fail("%d items, limit %d", n, most)
		return 0
	}
	return n
}

// Clip shortens a text for people to the limit of a message.
func Clip(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxText)], "") }
