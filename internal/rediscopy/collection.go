package rediscopy

import (
	"cmp"
	"context"
	"slices"

	"shardkv/internal/kv"

	"golang.org/x/sync/errgroup"
)

// collectionType handles the elements of one type.
type collectionType interface {
	copy(c copier, ctx context.Context, k *key) error // into an absent key
	load(c copier, ctx context.Context, k *key) error // likewise, from a file
	compare(c copier, ctx context.Context, k *key) error
}

var collectionTypes = map[string]collectionType{
	"hash":   scanned{read: "hscan", write: "hset", lookup: "hmget", width: 2, timed: true},
	"set":    scanned{read: "sscan", write: "sadd", lookup: "smismember", width: 1},
	"zset":   scanned{read: "zscan", write: "zadd", lookup: "zmscore", width: 2, scored: true},
	"list":   list{},
	"stream": streams{},
}

// copyCollection sets the expiry last: had the key expired midway, the next
// write would create it again with only the remaining elements. An eviction has that
// effect too, so the rest of an evicted key is deleted.
func (c copier) copyCollection(ctx context.Context, k *key) error {
	k.written = &tally{expiring: map[int64]int64{}}
	defer func() { k.written = nil }()
	at, err := c.writeElements(ctx, k)
	k.expires = at != 0
	if k.partial && (err == nil || changed(err)) {
		evicted, err := c.wasEvicted(ctx, k)
		if err != nil {
			return err
		}
		if evicted {
			return c.dst.do(ctx, "del", k.name).Err()
		}
	}
	if err != nil || at == 0 {
		return err
	}
	return c.dst.do(ctx, "pexpireat", k.name, at).Err()
}

func (c copier) writeElements(ctx context.Context, k *key) (expireAt int64, err error) {
	if c.keepsEarlier && c.dst.do(ctx, "exists", k.name).Val() != int64(0) {
		return c.replaceCollection(ctx, k)
	}
	if err := c.clear(ctx, k); err != nil {
		return 0, err
	}
	return c.copyElements(ctx, k)
}

// clear precedes the first element.
func (c copier) clear(ctx context.Context, k *key) error {
	err := c.dst.do(ctx, "del", k.name).Err()
	k.partial = k.partial || err == nil
	return err
}

func (c copier) copyElements(ctx context.Context, k *key) (expireAt int64, err error) {
	if k.stored != nil {
		return k.stored.ExpireAt, collectionTypes[k.kind].load(c, ctx, k)
	}
	if err := collectionTypes[k.kind].copy(c, ctx, k); err != nil {
		return 0, err
	}
	return expiry(c.src.do(ctx, c.src.askExpiry(k.name)...))
}

// scanned is a type that is read with a cursor.
type scanned struct {
	read, write, lookup string // commands
	width               int    // strings in an element
	scored              bool   // the second is a score, which write takes first
	timed               bool   // an element may have an expiry
}

func (s scanned) eachPage(c copier, ctx context.Context, k *key, fn func(items []any) error) error {
	p := c.pager(k)
	for cursor := any("0"); ; {
		reply, err := p.read(ctx, func(count int) command { return command{s.read, k.name, cursor, "count", count} })
		if err != nil {
			return err
		}
		if len(reply) != 2 {
			return errMalformed
		}
		items, _ := reply[1].([]any)
		if len(items)%s.width != 0 {
			return errMalformed
		}
		if err := fn(items); err != nil {
			return err
		}
		if cursor = reply[0]; cursor == "0" {
			return nil
		}
	}
}

func (s scanned) copy(c copier, ctx context.Context, k *key) error {
	return s.store(c, ctx, k, func(add func(items []any, times []int64) error) error {
		return s.eachPage(c, ctx, k, func(items []any) error {
			if !s.timed {
				return add(items, nil)
			}
			times, err := c.src.fieldTimes(ctx, k.name, items)
			if err != nil {
				return err
			}
			return add(items, times)
		})
	})
}

// store writes the pages that read adds. Their order does not matter, so a large key has as many
// under way as its share of the memory allows. None is under way when it returns.
func (s scanned) store(c copier, ctx context.Context, k *key, read func(add func(items []any, times []int64) error) error) error {
	group, healthy := errgroup.WithContext(ctx)
	group.SetLimit(int(min(max(k.size/maxPageBytes, 1), writers)))
	err := read(func(items []any, times []int64) error {
		group.Go(func() error { return s.storePage(c, ctx, k, items, times) })
		return healthy.Err()
	})
	return cmp.Or(group.Wait(), err)
}

func (s scanned) storePage(c copier, ctx context.Context, k *key, items []any, times []int64) error {
	if s.scored {
		slices.Reverse(items)
	}
	_, added, err := c.add(ctx, command{s.write, k.name}, items, s.width)
	if err != nil {
		return err
	}
	k.written.add(added, times)
	return c.setFieldTimes(ctx, k.name, items, times)
}

type list struct{}

// copy reads pages that overlap by one element, which shows when a push or
// pop at the head has shifted the indexes.
func (list) copy(c copier, ctx context.Context, k *key) error {
	length, err := c.src.do(ctx, "llen", k.name).Int64()
	if err != nil {
		return err
	}
	var last any
	for p, done := c.pager(k), int64(0); done < length; {
		items, err := p.read(ctx, func(count int) command { return command{"lrange", k.name, max(done-1, 0), done + int64(count) - 1} })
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
		done, last = done+int64(len(items)), items[len(items)-1]
		if err := c.push(ctx, k, items, done); err != nil {
			return err
		}
		if len(items) < p.asked {
			break
		}
	}
	return nil
}

// push appends to a list, which must then have a length.
func (c copier) push(ctx context.Context, k *key, items []any, length int64) error {
	stored, _, err := c.add(ctx, command{"rpush", k.name}, items, 1)
	if err != nil {
		return err
	}
	k.written.add(int64(len(items)), nil)
	if c.spool == nil && len(items) > 0 && stored != length { // the cluster client resends after a lost connection
		return errChanged
	}
	return nil
}

// add writes elements of width strings each in commands of bounded size, and
// returns the last reply and the sum of all.
func (c copier) add(ctx context.Context, prefix command, items []any, width int) (last, sum int64, err error) {
	for _, item := range items {
		if s, ok := item.(string); !ok {
			return 0, 0, errMalformed
		} else if len(s) > kv.MaxLongValue {
			return 0, 0, tooLong("element", int64(len(s)), kv.MaxLongValue)
		}
	}
	for page := range slices.Chunk(command(items), maxPageSize*width) {
		for _, elements := range splitBySize(slices.Collect(slices.Chunk(page, width)), command.size) {
			write := slices.Concat(prefix, slices.Concat(elements...))
			if c.spool != nil {
				last = int64(len(elements))
				err = c.spool.add(write)
			} else {
				last, err = c.dst.do(ctx, write...).Int64()
			}
			if err != nil {
				return 0, 0, err
			}
			sum += last
		}
	}
	return last, sum, nil
}

// size counts the bytes of the strings in a command or a reply.
func (c command) size() (bytes int) {
	for _, arg := range c {
		switch arg := arg.(type) {
		case string:
			bytes += len(arg)
		case []any:
			bytes += command(arg).size()
		}
	}
	return bytes
}

// write sends commands in pipelines of bounded size, and stops after an error.
func (c copier) write(ctx context.Context, commands []command) error {
	if c.spool != nil && len(commands) > 0 {
		return c.spool.add(commands...)
	}
	for page := range slices.Chunk(commands, maxPageSize) {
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
