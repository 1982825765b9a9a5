package rediscopy

import (
	"cmp"
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
)

// dumpBytes bounds the collections that are copied by DUMP and RESTORE. A larger one would hold up
// the source, and would need a transaction in shardkv.
const dumpBytes = 256 << 10

func (k *key) fitsOneCommand() bool { return k.kind == "string" || k.size > 0 && k.size <= dumpBytes }

// value is a string, or the payload of a collection.
type value struct {
	data     any
	expireAt int64
	err      error
}

// valueReader returns a value for each key.
type valueReader func(context.Context, []*key) []value

// copyWhole writes each key with one command, which may safely be sent twice. It gives back the
// collections for which either side does not support that.
func (c copier) copyWhole(ctx context.Context, keys []*key, read valueReader) (rest []*key) {
	for _, piece := range splitBySize(keys, (*key).bytes) {
		weight := min(max(piece[0].size, pipelineBytes), parallelBytes) // a larger key is alone in its piece
		if err := c.memory.Acquire(ctx, weight); err != nil {
			failAll(piece, err)
			continue
		}
		rest = append(rest, c.writeWhole(ctx, piece, read(ctx, piece))...)
		c.memory.Release(weight)
	}
	return rest
}

func (c copier) writeWhole(ctx context.Context, keys []*key, values []value) (rest []*key) {
	var writes []command
	var written []*key
	for i, k := range keys {
		k.err = values[i].err
		k.expires = values[i].expireAt != 0
		if k.err == nil {
			writes, written = append(writes, values[i].write(k)), append(written, k)
		} else if k.kind != "string" && k.err != errGone {
			rest = append(rest, k)
		}
	}
	for i, r := range c.dst.pipeline(ctx, writes) {
		k := written[i]
		k.err = r.Err()
		if k.kind != "string" && declined(k.err) {
			rest = append(rest, k)
		}
	}
	return rest
}

func (v value) write(k *key) command {
	switch {
	case k.kind != "string":
		return command{"restore", k.name, v.expireAt, v.data, "replace", "absttl"}
	case v.expireAt != 0:
		return command{"set", k.name, v.data, "pxat", v.expireAt}
	}
	return command{"set", k.name, v.data}
}

// readWith returns the valueReader that sends GET or DUMP.
func (c client) readWith(name string) valueReader {
	return func(ctx context.Context, keys []*key) []value {
		reads := make([]command, 0, 2*len(keys))
		for _, k := range keys {
			reads = append(reads, command{name, k.name}, c.askExpiry(k.name))
		}
		replies, values := c.pipeline(ctx, reads), make([]value, len(keys))
		for i := range keys {
			at, err := expiry(replies[2*i+1])
			err = cmp.Or(err, replies[2*i].Err())
			if name == "get" && errors.Is(err, redis.Nil) {
				err = errGone
			}
			values[i] = value{replies[2*i].Val(), at, err}
		}
		return values
	}
}
