package rediscopy

import (
	"cmp"
	"context"
	"reflect"
	"slices"
)

// smallBytes bounds the collections that are read whole, many in one pipeline. Page by page,
// each takes several round trips, and --follow would fall behind a source that writes many.
const smallBytes = 16 << 10

// wholeReads has the command that reads all of a type; the key follows its first word.
var wholeReads = map[string]command{
	"hash": {"hgetall"},
	"set":  {"smembers"},
	"zset": {"zrange", 0, -1, "withscores"},
	"list": {"lrange", 0, -1},
}

func (k *key) readWhole() command {
	return slices.Insert(slices.Clone(wholeReads[k.kind]), 1, any(k.name))
}

// eachSmall calls fn with the small collections, a pipeline's worth at a time. It returns the
// others, and those that fn gives back.
func eachSmall(ctx context.Context, keys []*key, fn func(context.Context, []*key) []*key) []*key {
	small, rest := partition(keys, func(k *key) bool { return wholeReads[k.kind] != nil && k.size > 0 && k.size <= smallBytes })
	for _, piece := range splitBySize(small, (*key).bytes) {
		rest = append(rest, fn(ctx, piece)...)
	}
	return rest
}

// smallCopy is a collection that has been read whole.
type smallCopy struct {
	*key
	items    []any // none if it must be copied in pages
	expireAt int64
}

// readSmall leaves out the items of a hash whose fields expire.
func (c copier) readSmall(ctx context.Context, keys []*key) []smallCopy {
	var reads []command
	for _, k := range keys {
		reads = append(reads, k.readWhole(), c.src.askExpiry(k.name))
	}
	replies, copies := c.limited.pipeline(ctx, reads), make([]smallCopy, len(keys))
	var hashes []*smallCopy
	var asks []command
	for i, k := range keys {
		at, err := expiry(replies[2*i+1])
		s := &copies[i]
		s.key, s.expireAt = k, at
		if err == nil {
			s.items, _ = replies[2*i].Slice()
		}
		if k.kind == "hash" && len(s.items) > 0 && c.hasFieldTimes() {
			hashes, asks = append(hashes, s), append(asks, askFieldTimes(k.name, s.items))
		}
	}
	for i, r := range c.src.pipeline(ctx, asks) {
		times, err := r.Int64Slice()
		if anyExpires(times) || err != nil && !c.src.server.lacksFieldTimes(err) {
			hashes[i].items = nil
		}
	}
	return copies
}

// copySmall stands in where DUMP or RESTORE is refused. It gives back the keys that it cannot
// read, or that are not small after all. It takes the steps of copyCollection, each in a pipeline of
// its own, since the cluster client may send single commands of a pipeline again.
func (c copier) copySmall(ctx context.Context, keys []*key) (rest []*key) {
	var copies []smallCopy
	for _, s := range c.readSmall(ctx, keys) {
		if len(s.items) == 0 || len(s.items) > pageSize || command(s.items).size() > pageBytes {
			rest = append(rest, s.key)
		} else {
			s.err = nil
			s.expires = s.expireAt != 0
			copies = append(copies, s)
		}
	}
	c.writeEach(ctx, copies, func(s smallCopy) command { return command{"del", s.name} })
	c.writeEach(ctx, copies, func(s smallCopy) command {
		s.partial = true
		return s.write()
	})
	copies = slices.DeleteFunc(copies, func(s smallCopy) bool { return s.expireAt == 0 })
	c.writeEach(ctx, copies, func(s smallCopy) command { return command{"pexpireat", s.name, s.expireAt} })
	return rest
}

func (s smallCopy) write() command {
	t, _ := collectionTypes[s.kind].(scanned)
	write := append(command{cmp.Or(t.write, "rpush"), s.name}, s.items...)
	if t.scored {
		slices.Reverse(write[2:])
	}
	return write
}

// writeEach sends a command for each key that has not failed so far.
func (c copier) writeEach(ctx context.Context, copies []smallCopy, step func(smallCopy) command) {
	var commands []command
	var sent []*key
	for _, s := range copies {
		if s.err == nil {
			commands, sent = append(commands, step(s)), append(sent, s.key)
		}
	}
	for i, r := range c.dst.pipeline(ctx, commands) {
		stored, err := r.Int64()
		if err == nil && r.Name() == "rpush" && stored != int64(len(commands[i])-2) { // it was sent twice
			err = errChanged
		}
		sent[i].err = err
	}
}

// compareSmall gives back the keys that it cannot read on both sides.
func (c copier) compareSmall(ctx context.Context, keys []*key) (rest []*key) {
	var reads []command
	for _, k := range keys {
		reads = append(reads, k.readWhole())
	}
	sources, destinations := c.limited.pipeline(ctx, reads), c.limitedDst.pipeline(ctx, reads)
	var hashes []*key
	var asks []command
	for i, k := range keys {
		src, srcErr := sources[i].Slice()
		dst, dstErr := destinations[i].Slice()
		switch {
		case srcErr != nil, dstErr != nil:
			rest = append(rest, k)
		case !reflect.DeepEqual(contents(k.kind, src), contents(k.kind, dst)):
			k.err = errDiffers
		case k.kind == "hash" && len(src) > 0:
			hashes, asks = append(hashes, k), append(asks, askFieldTimes(k.name, src))
		}
	}
	for i, err := range c.compareFieldTimes(ctx, asks...) {
		hashes[i].err = err
	}
	return rest
}

// contents is a whole collection in a form that does not depend on the server.
func contents(kind string, items []any) any {
	s, unordered := collectionTypes[kind].(scanned)
	if !unordered {
		return items
	}
	elements := map[string]any{}
	for e := range slices.Chunk(items, s.width) {
		name, _ := e[0].(string)
		elements[name] = s.normalize(e[1:])
	}
	return elements
}
