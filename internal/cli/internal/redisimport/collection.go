package redisimport

import (
	"context"
	"slices"

	"shardkv/internal/kv"
)

// pageSize is the number of elements that one command reads or writes.
const pageSize = 256

// collectionTypes copies the elements of each type into an absent key.
var collectionTypes = map[string]func(copier, context.Context, string) error{
	"hash":   scanned{read: "hscan", write: "hset", width: 2}.copy,
	"set":    scanned{read: "sscan", write: "sadd", width: 1}.copy,
	"zset":   scanned{read: "zscan", write: "zadd", width: 2, swap: true}.copy,
	"list":   copier.copyList,
	"stream": copier.copyStream,
}

// copyCollection sets the expiry last: had the key expired midway, the next
// write would create it again with only the remaining elements.
func (c copier) copyCollection(ctx context.Context, k *key) error {
	if err := c.dst.do(ctx, "del", k.name).Err(); err != nil {
		return err
	}
	k.partial = true
	if err := collectionTypes[k.kind](c, ctx, k.name); err != nil {
		return err
	}
	at, err := expiry(c.src.do(ctx, c.askExpiry(k.name)...))
	if err != nil || at == 0 {
		return err
	}
	return c.dst.do(ctx, "pexpireat", k.name, at).Err()
}

// scanned is a type that is read with a cursor.
type scanned struct {
	read, write string
	width       int  // strings in an element
	swap        bool // write takes them in the opposite order
}

func (s scanned) copy(c copier, ctx context.Context, name string) error {
	for cursor := any("0"); ; {
		reply, err := c.src.do(ctx, s.read, name, cursor, "count", pageSize).Slice()
		if err != nil {
			return err
		}
		if len(reply) != 2 {
			return errMalformed
		}
		items, _ := reply[1].([]any)
		if s.swap {
			slices.Reverse(items)
		}
		if _, err := c.add(ctx, command{s.write, name}, items, s.width); err != nil {
			return err
		}
		if cursor = reply[0]; cursor == "0" {
			return nil
		}
	}
}

// copyList reads pages that overlap by one element, which shows when a push or
// pop at the head has shifted the indexes.
func (c copier) copyList(ctx context.Context, name string) error {
	length, err := c.src.do(ctx, "llen", name).Int64()
	if err != nil {
		return err
	}
	var last any
	for done := int64(0); done < length; {
		items, err := c.src.do(ctx, "lrange", name, max(done-1, 0), done+pageSize-1).Slice()
		if err != nil {
			return err
		}
		if done > 0 {
			if len(items) == 0 || items[0] != last {
				return errChanged
			}
			items = items[1:]
		}
		if len(items) == 0 {
			break
		}
		stored, err := c.add(ctx, command{"rpush", name}, items, 1)
		if err != nil {
			return err
		}
		done, last = done+int64(len(items)), items[len(items)-1]
		if stored != done { // the cluster client resends after a lost connection
			return errChanged
		}
		if len(items) < pageSize {
			break
		}
	}
	return nil
}

// add writes elements of width strings each in commands of bounded size, and
// returns the last reply.
func (c copier) add(ctx context.Context, prefix command, items []any, width int) (reply int64, err error) {
	for _, item := range items {
		if s, ok := item.(string); !ok {
			return 0, errMalformed
		} else if len(s) > kv.MaxValue {
			return 0, tooLong("element", int64(len(s)), kv.MaxValue)
		}
	}
	for page := range slices.Chunk(command(items), pageSize*width) {
		for _, elements := range splitBySize(slices.Collect(slices.Chunk(page, width)), command.size) {
			if reply, err = c.dst.do(ctx, slices.Concat(prefix, slices.Concat(elements...))...).Int64(); err != nil {
				return 0, err
			}
		}
	}
	return reply, nil
}

func (c command) size() (bytes int) {
	for _, arg := range c {
		s, _ := arg.(string)
		bytes += len(s)
	}
	return bytes
}

// write sends commands in pipelines of bounded size, and stops after an error.
func (c copier) write(ctx context.Context, commands []command) error {
	for page := range slices.Chunk(commands, pageSize) {
		for _, piece := range splitBySize(page, command.size) {
			for _, r := range c.dst.pipeline(ctx, piece) {
				if r.Err() != nil {
					return r.Err()
				}
			}
		}
	}
	return nil
}
