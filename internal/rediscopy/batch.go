package rediscopy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/kv"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"shardkv/internal/rdb"
)

const (
	batchKeys     = 1024
	parallelKeys  = 32       // collections and pipelines that are copied at once
	parallelBytes = 64 << 20 // their size together; a larger one is copied alone
	pipelineBytes = 2 << 20  // strings in one pipeline, and elements in one command
)

// key is one key of a batch.
type key struct {
	name, kind string
	size       int64    // bytes; an estimate for a collection
	err        error    // the outcome of the last attempt
	bitmap     bool     // The source is a Kvrocks, which answers GET for it, but not STRLEN.
	partial    bool     // the destination may hold a part of it
	expires    bool     // it was written with an expiry
	slot       uint16   // in a window
	written    *tally   // while it is copied in pages
	stored     *rdb.Key // if the source is a file

	difference string // what a comparison has found; empty if the sides agree
	expiring   bool   // one side lacks it, and on the other it is about to expire
}

func newKeys(names []string) []*key {
	keys := make([]*key, len(names))
	for i, name := range names {
		keys[i] = &key{name: name}
	}
	return keys
}

func (k *key) bytes() int { return len(k.name) + int(k.size) }

// copier copies and compares the keys of one database.
type copier struct {
	db         int
	src, dst   client
	limited    client              // to the source, for pages of at most maxPageBytes
	limitedDst client              // likewise, to the destination
	memory     *semaphore.Weighted // has parallelBytes
	noDatabase error               // the destination's refusal of SELECT
	once       bool                // a key that changes while it is copied gets no further attempt

	keepsEarlier bool   // see replaceCollection
	spool        *spool // if set, it takes the writes of a collection in the place of dst

	skipEntries   bool // a comparison takes the entries of streams to be equal
	anyDifference bool // a comparison skips the value of a key whose expiry differs
}

// newCopier takes a nil source for a file.
func newCopier(ctx context.Context, src, dst *server, db int) copier {
	c := copier{db: db, dst: dst.open(db, noLimit), limitedDst: dst.open(db, maxPageBytes), memory: semaphore.NewWeighted(parallelBytes)}
	if src != nil {
		c.src, c.limited = src.open(db, noLimit), src.open(db, maxPageBytes)
	}
	if err := c.dst.do(ctx, "ping").Err(); refused(err) {
		c.noDatabase = err
		if hasCode(err, "ERR DB index") {
			c.noDatabase = fmt.Errorf("%w: the destination has too few databases; in Redis, raise the setting `databases`", err)
		}
	}
	if dst.databases > 0 && db >= dst.databases {
		c.noDatabase = refusal("the destination lacks this database")
	}
	return c
}

func (c copier) close() {
	closeAll(c.src, c.dst, c.limited, c.limitedDst)
}

// copyBatch returns the keys with their outcomes, in the order of names.
func (c copier) copyBatch(ctx context.Context, names []string) []*key {
	keys := newKeys(names)
	c.copyKeys(ctx, keys)
	return keys
}

// copyKeys leaves each key's outcome in its error.
func (c copier) copyKeys(ctx context.Context, keys []*key) {
	if c.noDatabase != nil {
		failAll(keys, c.noDatabase)
		return
	}
	attempt := c.copyFromServer
	if c.src.server == nil {
		attempt = c.copyFromFile
	}
	todo := slices.Clone(keys)
	_ = retry(ctx, func() error { // each key keeps its own error
		attempt(ctx, todo)
		if todo = slices.DeleteFunc(todo, func(k *key) bool { return final(k.err) || c.once && changed(k.err) }); len(todo) > 0 {
			return todo[0].err
		}
		return nil
	})
	c.deletePartial(context.WithoutCancel(ctx), keys)
}

func failAll(keys []*key, err error) {
	for _, k := range keys {
		k.err = err
	}
}

// copyFromServer is one attempt at some keys of a server.
func (c copier) copyFromServer(ctx context.Context, keys []*key) {
	strs, collections := c.describe(ctx, keys)
	c.copyWhole(ctx, strs, c.src.readWith("get"))
	c.estimate(ctx, collections)
	dumped, rest := partition(collections, (*key).fitsOneCommand)
	refused := c.copyWhole(ctx, dumped, c.limited.readWith("dump"))
	c.copyInPages(ctx, append(rest, eachSmall(ctx, refused, c.copySmall)...))
}

func (c copier) copyInPages(ctx context.Context, keys []*key) {
	c.eachCollection(ctx, keys, func(k *key) error { return c.copyCollection(ctx, k) })
}

func partition(keys []*key, test func(*key) bool) (passed, rest []*key) {
	for _, k := range keys {
		if test(k) {
			passed = append(passed, k)
		} else {
			rest = append(rest, k)
		}
	}
	return passed, rest
}

// estimate reads the sizes of collections.
func (c copier) estimate(ctx context.Context, keys []*key) {
	for i, r := range c.src.pipeline(ctx, forEach(keys, "memory", "usage")) {
		keys[i].size, _ = r.Int64() // only a hint: a server may forbid MEMORY
	}
}

// describe reads types and sizes, and returns the keys that can be copied.
func (c copier) describe(ctx context.Context, keys []*key) (strs, collections []*key) {
	for i, r := range c.src.pipeline(ctx, forEach(keys, "type")) {
		k := keys[i]
		k.err = r.Err()
		kind, _ := r.Text()
		k.setKind(kind)
		switch {
		case k.err != nil:
		case k.kind == "none":
			k.err = errGone
		case len(k.name) > kv.MaxKey:
			k.err = tooLong("name", int64(len(k.name)), kv.MaxKey)
		case k.kind == "string":
			strs = append(strs, k)
		case collectionTypes[k.kind] != nil:
			collections = append(collections, k)
		default:
			k.err = unsupported(k.kind)
		}
	}
	c.measureStrings(ctx, strs)
	for _, k := range strs {
		if k.size > kv.MaxString {
			k.err = tooLong("value", k.size, kv.MaxString)
		}
	}
	return slices.DeleteFunc(strs, func(k *key) bool { return k.err != nil }), collections
}

// setKind takes the source's reply to TYPE. Redis has bitmaps as strings, and Kvrocks as a type of their own.
func (k *key) setKind(kind string) {
	k.kind = kind
	k.bitmap = kind == "bitmap"
	if k.bitmap {
		k.kind = "string"
	}
}

// measureStrings reads the sizes of strings at the source. That of a bitmap may be one byte short.
func (c copier) measureStrings(ctx context.Context, keys []*key) {
	commands := forEach(keys, "strlen")
	for i, k := range keys {
		if k.bitmap {
			commands[i] = command{"bitpos", k.name, 0, -1} // the first clear bit from the last byte on
		}
	}
	for i, r := range c.src.pipeline(ctx, commands) {
		k := keys[i]
		k.size, k.err = r.Int64()
		if k.bitmap {
			k.size = (k.size + 7) / 8
		}
	}
}

func unsupported(kind string) error {
	if kind == "hyperloglog" {
		return refusal("Kvrocks has no command that reads a HyperLogLog: add its elements again")
	}
	return refusal(fmt.Sprintf("the type %q is not supported", kind))
}

func tooLong(what string, size, limit int64) error {
	return refusal(fmt.Sprintf("its %s has %d bytes, and the limit is %d", what, size, limit))
}

// forEach returns one command for each key: the prefix, then its name.
func forEach(keys []*key, prefix ...any) []command {
	commands := make([]command, len(keys))
	for i, k := range keys {
		commands[i] = append(slices.Clip(prefix), k.name)
	}
	return commands
}

// splitBySize cuts items into runs of at most pipelineBytes, or of one item.
func splitBySize[T any](items []T, size func(T) int) (runs [][]T) {
	for len(items) > 0 {
		n := 1
		for sum := size(items[0]); n < len(items) && sum+size(items[n]) <= pipelineBytes; n++ {
			sum += size(items[n])
		}
		runs, items = append(runs, items[:n]), items[n:]
	}
	return runs
}

func (c client) askExpiry(name string) command {
	if c.server.majorVersion() < 7 {
		return command{"pttl", name}
	}
	return command{"pexpiretime", name}
}

// expiry reads the reply to askExpiry as Unix milliseconds, or 0 for never.
func expiry(r *redis.Cmd) (int64, error) {
	ms, err := r.Int64()
	switch {
	case err != nil || ms == -1:
		return 0, err
	case ms == -2:
		return 0, errGone
	case r.Name() == "pttl":
		return time.Now().UnixMilli() + ms, nil
	}
	return ms, nil
}

// eachCollection runs fn on several keys at once. It starts no further key once a server fails, so that a dead one
// costs one timeout and not one for each key.
func (c copier) eachCollection(ctx context.Context, keys []*key, fn func(*key) error) {
	group, healthy := errgroup.WithContext(ctx)
	for _, k := range keys {
		weight := min(max(k.size, parallelBytes/parallelKeys), parallelBytes)
		if c.memory.Acquire(healthy, weight) != nil {
			k.err = context.Cause(healthy)
			continue
		}
		group.Go(func() error {
			defer c.memory.Release(weight)
			if k.err = fn(k); final(k.err) || changed(k.err) {
				return nil
			}
			return k.err
		})
	}
	_ = group.Wait() // each key keeps its own error
}

// deletePartial removes what failed keys have left in the destination.
func (c copier) deletePartial(ctx context.Context, keys []*key) {
	keys = slices.Clone(keys)
	_ = retry(ctx, func() (err error) { // a key that stays partial is reported
		keys = slices.DeleteFunc(keys, func(k *key) bool { return k.err == nil || !k.partial })
		for i, r := range c.dst.pipeline(ctx, forEach(keys, "del")) {
			keys[i].partial = r.Err() != nil
			err = cmp.Or(err, r.Err())
		}
		return err
	})
}
