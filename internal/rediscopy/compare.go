package rediscopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
)

// clockSlack allows for the two sides' clocks, and for the time between their reads.
const clockSlack = time.Second

const (
	errDiffers    = refusal("its value differs")
	errFieldTimes = refusal("the expiry of a field differs")
	onlyInShardkv = "only shardkv has it"
)

// compareBatch returns the keys with their differences. A key that one side refuses to
// read differs. The destination is shardkv.
func (c copier) compareBatch(ctx context.Context, names []string) (keys []*key, err error) {
	var slack int64
	if c.src.server.majorVersion() < 7 { // it tells only the time that is left
		slack = clockSlack.Milliseconds()
	}
	err = retry(ctx, func() error {
		keys = newKeys(names)
		strs, collections := c.compareHeaders(ctx, keys, c.src.headers(ctx, keys), slack)
		c.compareStrings(ctx, strs)
		c.estimate(ctx, collections)
		rest := eachSmall(ctx, collections, c.compareSmall)
		c.eachCollection(ctx, rest, func(k *key) error { return collectionTypes[k.kind].compare(c, ctx, k) })
		return nameDifferences(keys)
	})
	if err != nil {
		return nil, err
	}
	return keys, nil
}

// nameDifferences turns the errors of a comparison into differences, and returns one that is not.
func nameDifferences(keys []*key) error {
	for _, k := range keys {
		switch {
		case k.err == nil:
		case changed(k.err), errors.Is(k.err, errGone), errors.Is(k.err, redis.Nil):
			k.difference = "it changed while it was compared"
		case refused(k.err):
			k.difference = k.err.Error()
		default:
			return k.err
		}
	}
	return nil
}

// header is a key's type and expiry on one side.
type header struct {
	kind     string
	expireAt int64
	err      error
}

func (c client) headers(ctx context.Context, keys []*key) []header {
	var commands []command
	for _, k := range keys {
		commands = append(commands, command{"type", k.name}, c.askExpiry(k.name))
	}
	replies, headers := c.pipeline(ctx, commands), make([]header, len(keys))
	for i := range keys {
		kind, kindErr := replies[2*i].Text()
		at, err := expiry(replies[2*i+1])
		if headers[i] = (header{kind, at, cmp.Or(kindErr, err)}); errors.Is(headers[i].err, errGone) {
			headers[i] = header{kind: "none"}
		}
	}
	return headers
}

// compareHeaders returns the keys whose values remain to be compared. Expiry times may differ by slack ms.
func (c copier) compareHeaders(ctx context.Context, keys []*key, sources []header, slack int64) (strs, collections []*key) {
	destinations := slices.Repeat([]header{{kind: "none"}}, len(keys))
	if c.noDatabase == nil {
		destinations = c.dst.headers(ctx, keys)
	}
	soon := time.Now().Add(clockSlack).UnixMilli()
	for i, k := range keys {
		src, dst := sources[i], destinations[i]
		at := max(src.expireAt, dst.expireAt)
		k.setKind(src.kind)
		src.kind = k.kind
		k.err = cmp.Or(src.err, dst.err)
		if at-min(src.expireAt, dst.expireAt) > slack {
			k.difference = "its expiry differs" // Any other difference replaces this one.
		}
		switch {
		case k.err != nil, src.kind == "none" && dst.kind == "none":
		case src.kind == "none":
			k.difference, k.expiring = onlyInShardkv, at != 0 && at < soon
		case dst.kind == "none":
			k.difference, k.expiring = "shardkv lacks it", at != 0 && at < soon
		case src.kind != dst.kind:
			k.difference = fmt.Sprintf("its type is %q in the source and %q in shardkv", src.kind, dst.kind)
		case k.difference != "" && c.anyDifference:
		case src.kind == "string":
			strs = append(strs, k)
		case collectionTypes[src.kind] != nil:
			collections = append(collections, k)
		default:
			k.err = unsupported(src.kind)
		}
	}
	return strs, collections
}

func (c copier) compareStrings(ctx context.Context, keys []*key) {
	c.measureStrings(ctx, keys)
	for i, r := range c.dst.pipeline(ctx, forEach(keys, "strlen")) {
		k := keys[i]
		size, err := r.Int64()
		k.err = cmp.Or(k.err, err)
		if k.err == nil && size != k.size && !(k.bitmap && size == k.size+1) {
			k.err = errDiffers
		}
	}
	for _, piece := range splitBySize(slices.DeleteFunc(keys, func(k *key) bool { return k.err != nil }), (*key).bytes) {
		src := c.src.pipeline(ctx, forEach(piece, "get"))
		dst := c.dst.pipeline(ctx, forEach(piece, "get"))
		for i, k := range piece {
			k.err = cmp.Or(src[i].Err(), dst[i].Err())
			if k.err == nil && src[i].Val() != dst[i].Val() {
				k.err = errDiffers
			}
		}
	}
}

// same runs a command on both sides, and returns the source's reply if the parts that
// extract picks are equal.
func (c copier) same(ctx context.Context, cmd command, extract func(reply any) any) (any, error) {
	src, err := c.src.do(ctx, cmd...).Result()
	if err != nil {
		return nil, err
	}
	return src, c.matches(ctx, cmd, src, extract)
}

func (c copier) matches(ctx context.Context, cmd command, src any, extract func(reply any) any) error {
	dst, err := c.dst.do(ctx, cmd...).Result()
	if tooLarge(err) || err == nil && !reflect.DeepEqual(extract(src), extract(dst)) {
		return errDiffers
	}
	return err
}

func whole(reply any) any { return reply }

// samePages compares the pages of a command. ask gets the number of elements so far, and
// the last one.
func (c copier) samePages(ctx context.Context, k *key, ask func(done int, last any, count int) command, extract func(page any) any) error {
	var last any
	for p, done := c.pager(k), 0; ; {
		page, err := p.read(ctx, func(count int) command { return ask(done, last, count) })
		if err == nil {
			err = c.matches(ctx, ask(done, last, p.asked), page, extract)
		}
		if err != nil || len(page) < p.asked {
			return err
		}
		if done, last = done+len(page), page[len(page)-1]; after(last) == pastMaxID {
			return nil
		}
	}
}

// compare looks up each element of the source, since the two sides scan in different orders.
func (s scanned) compare(c copier, ctx context.Context, k *key) error {
	if _, err := c.same(ctx, command{lengthReads[k.kind], k.name}, whole); err != nil {
		return err
	}
	return s.eachPage(c, ctx, k, func(items []any) error {
		for _, elements := range splitBySize(slices.Collect(slices.Chunk(command(items), s.width)), command.size) {
			lookup, want := command{s.lookup, k.name}, []any{}
			for _, e := range elements {
				if lookup = append(lookup, e[0]); s.width == 1 {
					want = append(want, int64(1))
				} else {
					want = append(want, e[1])
				}
			}
			if err := c.matches(ctx, lookup, want, s.normalize); err != nil {
				return err
			}
		}
		if !s.timed || len(items) == 0 {
			return nil
		}
		return c.compareFieldTimes(ctx, askFieldTimes(k.name, items))[0]
	})
}

// normalize parses scores, which servers print with different digits.
func (s scanned) normalize(reply any) any {
	values, _ := reply.([]any)
	if !s.scored {
		return values
	}
	values = slices.Clone(values)
	for i, v := range values {
		if text, ok := v.(string); ok {
			values[i], _ = strconv.ParseFloat(text, 64)
		}
	}
	return values
}

func (list) compare(c copier, ctx context.Context, k *key) error {
	if _, err := c.same(ctx, command{"llen", k.name}, whole); err != nil {
		return err
	}
	return c.samePages(ctx, k, func(done int, _ any, count int) command {
		return command{"lrange", k.name, done, done + count - 1}
	}, whole)
}

// compare leaves out idle times, and what servers derive in different ways.
func (streams) compare(c copier, ctx context.Context, k *key) (err error) {
	defer func() { err = streamChanged(err) }()
	header, group := []string{"length", "last-generated-id"}, []string{"name", "last-delivered-id", "pending"}
	if c.src.server.majorVersion() >= 7 {
		header = append(header, "entries-added")
	}
	if _, err := c.same(ctx, command{"xinfo", "stream", k.name}, func(reply any) any { return pick(reply, header) }); err != nil {
		return err
	}
	reply, err := c.same(ctx, command{"xinfo", "groups", k.name}, pickEach(group...))
	if err != nil {
		return err
	}
	groups, _ := reply.([]any)
	for _, g := range groups {
		name := pairs(g)["name"]
		if _, err := c.same(ctx, command{"xinfo", "consumers", k.name, name}, consumerNames); err != nil {
			return err
		}
		err := c.samePages(ctx, k, func(_ int, last any, count int) command {
			return command{"xpending", k.name, name, after(last), "+", count}
		}, withoutIdleTimes)
		if err != nil {
			return err
		}
	}
	if c.skipEntries {
		return nil
	}
	return c.samePages(ctx, k, func(_ int, last any, count int) command {
		return command{"xrange", k.name, after(last), "+", "count", count}
	}, whole)
}

var pastMaxID = maxID.next().String()

// after returns the id that follows an entry or pending entry, if there is one.
func after(last any) string {
	if entry, _ := last.([]any); len(entry) > 0 {
		return parseID(entry[0]).next().String()
	}
	return "-"
}

func pick(reply any, names []string) (values []any) {
	all := pairs(reply)
	for _, name := range names {
		values = append(values, all[name])
	}
	return values
}

// pickEach picks fields from a list of replies in any order, by the first of those fields.
func pickEach(names ...string) func(any) any {
	return func(reply any) any {
		rows, _ := reply.([]any)
		picked := map[string][]any{}
		for _, row := range rows {
			values := pick(row, names)
			picked[fmt.Sprint(values[0])] = values
		}
		return picked
	}
}

// consumerNames leaves out the nameless consumer that holds a copy's released entries. After XNACK
// they have no owner in Redis, and XPENDING shows the same on both sides.
func consumerNames(reply any) any {
	rows, _ := reply.([]any)
	names := map[string]bool{}
	for _, row := range rows {
		consumer := pairs(row)
		if consumer["name"] != "" || consumer["pending"] == int64(0) {
			names[fmt.Sprint(consumer["name"])] = true
		}
	}
	return names
}

func withoutIdleTimes(page any) any {
	rows, _ := page.([]any)
	var kept [][]any
	for _, row := range rows {
		if p, _ := row.([]any); len(p) == 4 {
			kept = append(kept, []any{p[0], p[1], p[3]})
		}
	}
	return kept
}
