package rediscopy

import (
	"cmp"
	"context"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/rdb"
)

// copyFromFile is one attempt at some keys of a file.
func (c copier) copyFromFile(ctx context.Context, keys []*key) {
	var todo []*key
	for _, k := range keys {
		k.err = obstacle(k.stored)
		if k.err == nil {
			todo = append(todo, k)
		}
	}
	fitting, rest := partition(todo, (*key).fitsOneCommand)
	c.copyInPages(ctx, append(rest, c.copyWhole(ctx, fitting, c.readStored)...))
}

// readStored is the valueReader of a file.
func (c copier) readStored(_ context.Context, keys []*key) []value {
	values := make([]value, len(keys))
	for i, k := range keys {
		var data []byte
		var err error
		if k.stored.Type == kv.String {
			data = make([]byte, 0, k.stored.Bytes)
			err = k.stored.Visit(func(piece [][]byte) error {
				data = append(data, piece[0]...)
				return nil
			})
		} else {
			data, err = k.stored.Payload()
		}
		values[i] = value{data, k.stored.ExpireAt, err}
	}
	return values
}

func texts(parts [][]byte) []any {
	all := make([]any, len(parts))
	for i, part := range parts {
		all[i] = string(part)
	}
	return all
}

// eachStoredPage gives elements in the form of a server's pages, with the expiry of each.
func (c copier) eachStoredPage(k *key, width int, fn func(items []any, times []int64) error) error {
	var items []any
	var times []int64
	size := 0
	err := k.stored.Visit(func(item [][]byte) error {
		expiry := rdb.FieldExpiry(item)
		if isOver(expiry) {
			return nil
		}
		for _, part := range item[:width] {
			items = append(items, string(part))
			size += len(part)
		}
		times = append(times, cmp.Or(expiry, noExpiry))
		if len(times) < maxPageSize && size < pageBytes {
			return nil
		}
		err := fn(items, times)
		items, times, size = nil, nil, 0
		return err
	})
	if err != nil {
		return err
	}
	return fn(items, times)
}

func (s scanned) load(c copier, ctx context.Context, k *key) error {
	return s.store(c, ctx, k, func(add func(items []any, times []int64) error) error {
		return c.eachStoredPage(k, s.width, add)
	})
}

func (list) load(c copier, ctx context.Context, k *key) error {
	var length int64
	return c.eachStoredPage(k, 1, func(items []any, _ []int64) error {
		length += int64(len(items))
		return c.push(ctx, k, items, length)
	})
}

// load reads a stream twice, because a file has the pending entries last.
func (streams) load(c copier, ctx context.Context, k *key) error {
	s := &stream{copier: c, key: k}
	err := k.stored.Visit(func(item [][]byte) error {
		if string(item[0]) == "pending" {
			s.pending = append(s.pending, parseID(string(item[2])))
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	slices.SortFunc(s.pending, streamID.compare)
	s.pending = slices.Compact(s.pending)
	err = k.stored.Visit(func(item [][]byte) error { return s.loadItem(ctx, string(item[0]), texts(item[1:])) })
	if err == nil {
		err = s.finish(ctx)
	}
	return streamChanged(err)
}

func (s *stream) loadItem(ctx context.Context, word string, parts []any) error {
	switch word {
	case "entry":
		return s.addEntry(ctx, parseID(parts[0]), parts[1:])
	case "stream":
		s.info = map[string]any{"last-generated-id": parts[0], "max-deleted-entry-id": parts[1], "entries-added": parts[2]}
		return s.endEntries(ctx)
	case "group":
		s.groups = append(s.groups, map[string]any{"name": parts[0], "last-delivered-id": parts[1], "entries-read": parts[2]})
		return s.queue(ctx, command{"xgroup", "create", s.name, parts[0], parts[1]})
	case "consumer":
		return s.queue(ctx, command{"xgroup", "createconsumer", s.name, parts[0], parts[1]})
	}
	return s.claim(ctx, parts[0], parts[1], parts[2], parts[3], parts[4])
}
