package forward

import (
	"bytes"
	"context"
	"encoding/binary"
	"sync"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/local/budget"
	"shardkv/node/peers/peercall"
)

// forwardCall has a request for each chain, and an answer to each.
var forwardCall = peercall.New(transport.KindForward, byteStrings, byteStrings)

var byteStrings = peercall.Wire(appendList, func(r *wire.Reader) [][]byte { return readList(r, r.Int(maxPerMessage)) })

func appendList(b []byte, list [][]byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, item := range list {
		b = wire.AppendBytes(b, item)
	}
	return b
}

func readList(r *wire.Reader, n int) [][]byte {
	list := make([][]byte, n)
	for i := range list {
		list[i] = r.Bytes()
	}
	return list
}

// The first byte of each item of a request.
const (
	ItemAtSender = iota // the sender answers it, such as a PUBLISH
	ItemData
	ItemScript
	ItemScriptOnce // a kv.Once follows the script; since cluster version 8
)

// The first byte of an answer.
const (
	Done    = iota // the result follows
	Refused        // nothing has taken effect; the name of a script that is sent back may follow
	InDoubt
	Unconfined // as Refused, since the named script has written outside the shards of a Confined request
	Overloaded // as Refused, since it has had no turn; since cluster version 8
)

// Confined may follow the items of a request; see coordinator.Request.Confined.
const Confined = 1

// Serve answers the requests of each message side by side. Their memory comes from a pool.
func Serve(network peercall.Network, timeout time.Duration, work *budget.Pool, answer func(context.Context, []byte) []byte) {
	forwardCall.Handle(network, func(ctx context.Context, _ string, requests [][]byte) ([][]byte, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		answers := make([][]byte, len(requests))
		serve := func(i int) {
			lease := work.Lease(nil)
			defer lease.Release()
			answers[i] = answer(budget.With(ctx, lease), bytes.Clone(requests[i])) // the arguments outlast the call
		}
		var others sync.WaitGroup
		for i := 1; i < len(requests); i++ {
			others.Go(func() { serve(i) })
		}
		if len(requests) > 0 {
			serve(0)
		}
		others.Wait()
		return answers, nil
	})
}

// Script is the call of a script or a function in a request.
type Script struct {
	Function, ReadOnly bool
	Name               string   // the digest of a script, or the name of a function
	Args               [][]byte // from the number of keys on
	Predicted          []string // keys that it is expected to use without declaring them
	Once               *kv.Once // optional; only AppendItem encodes it
}

// AppendItem appends s as an item of a request.
func (s Script) AppendItem(b []byte) []byte {
	if s.Once == nil {
		return s.Append(append(b, ItemScript))
	}
	return s.Once.Append(s.Append(append(b, ItemScriptOnce)))
}

// Append appends the encoding of s.
func (s Script) Append(b []byte) []byte {
	b = wire.AppendString(wire.AppendBool(wire.AppendBool(b, s.Function), s.ReadOnly), s.Name)
	return wire.AppendStrings(appendList(b, s.Args), s.Predicted)
}

// ReadScript reads what Append wrote.
func ReadScript(r *wire.Reader) Script {
	s := Script{Function: r.Bool(), ReadOnly: r.Bool(), Name: r.String(), Args: readList(r, r.Count(1)), Predicted: r.Strings()}
	if len(s.Args) == 0 {
		r.Fail("script without its number of keys")
	}
	return s
}
