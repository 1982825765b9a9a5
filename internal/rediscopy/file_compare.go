package rediscopy

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"strconv"

	"shardkv/internal/kv"
	"shardkv/internal/rdb"

	"github.com/redis/go-redis/v9"
)

// expectation is what a read must answer if shardkv has a key as the file does.
type expectation struct {
	key     *key
	want    any
	extract func(reply any) any
}

// storedComparison looks up each item of a file's keys, in pipelines that span keys.
type storedComparison struct {
	copier
	reads    []command
	expected []expectation
	bytes    int

	// Of the key at hand.
	key       *key
	length    int64
	groups    map[string][]any // name, last delivered id, pending entries
	consumers map[string]map[string]bool
}

var lengthReads = map[string]string{"string": "strlen", "hash": "hlen", "list": "llen", "set": "scard", "zset": "zcard", "stream": "xlen"}

// compareStored leaves its findings in the errors of the keys.
func (c copier) compareStored(ctx context.Context, keys []*key) error {
	s := &storedComparison{copier: c}
	for _, k := range keys {
		s.key, s.length = k, 0
		s.groups, s.consumers = map[string][]any{}, map[string]map[string]bool{}
		err := k.stored.Visit(func(item [][]byte) error {
			s.expectItem(item)
			if len(s.reads) < maxPageSize && s.bytes < pipelineBytes {
				return nil
			}
			return s.flush(ctx)
		})
		if err != nil {
			return err
		}
		s.expect(s.length, whole, lengthReads[k.kind], k.name)
		if k.stored.Type == kv.Stream {
			s.expectGroups()
		}
	}
	return s.flush(ctx)
}

func (s *storedComparison) expect(want any, extract func(any) any, read ...any) {
	if s.key.err == nil {
		s.reads = append(s.reads, read)
		s.expected = append(s.expected, expectation{s.key, want, extract})
		s.bytes += command{read, want}.size()
	}
}

func (s *storedComparison) expectItem(item [][]byte) {
	name, parts := s.key.name, texts(item)
	switch s.key.stored.Type {
	case kv.String:
		end := s.length + int64(len(item[0]))
		s.expect(parts[0], whole, "getrange", name, s.length, max(end-1, 0))
		s.length = end
		return
	case kv.Stream:
		s.expectOfStream(string(item[0]), parts[1:])
		return
	case kv.List:
		s.expect(parts[0], whole, "lindex", name, s.length)
	case kv.Set:
		s.expect(int64(1), whole, "sismember", name, parts[0])
	case kv.ZSet:
		s.expect(score(parts[1]), score, "zscore", name, parts[0])
	case kv.Hash:
		expiry := rdb.FieldExpiry(item)
		if isOver(expiry) {
			return
		}
		s.expect(parts[1], whole, "hget", name, parts[0])
		if expiry != 0 {
			s.dst.server.metFieldTimes.Store(true)
		}
		if !s.dst.server.noFieldTimes.Load() {
			s.expect([]any{cmp.Or(expiry, noExpiry)}, whole, askFieldTimes(name, parts[:2])...)
		}
	}
	s.length++
}

func score(reply any) any {
	text, _ := reply.(string)
	f, _ := strconv.ParseFloat(text, 64)
	return f
}

func integer(part any) int64 {
	n, _ := strconv.ParseInt(part.(string), 10, 64)
	return n
}

// expectOfStream leaves out the same as streams.compare.
func (s *storedComparison) expectOfStream(word string, parts []any) {
	name, group := s.key.name, parts[0].(string)
	switch word {
	case "entry":
		s.expect([]any{[]any{parts[0], parts[1:]}}, whole, "xrange", name, parts[0], parts[0])
		s.length++
	case "stream":
		counters := func(reply any) any { return pick(reply, []string{"last-generated-id", "entries-added"}) }
		s.expect([]any{parts[0], integer(parts[2])}, counters, "xinfo", "stream", name)
	case "group":
		s.groups[group], s.consumers[group] = []any{group, parts[1], int64(0)}, map[string]bool{}
	case "consumer":
		s.consumers[group][parts[1].(string)] = true
	case "pending":
		s.expect([][]any{{parts[1], parts[2], integer(parts[4])}}, withoutIdleTimes, "xpending", name, group, parts[1], parts[1], 1)
		s.groups[group][2] = s.groups[group][2].(int64) + 1
		if parts[2] == "" { // see consumerNames
			delete(s.consumers[group], "")
		}
	}
}

func (s *storedComparison) expectGroups() {
	s.expect(s.groups, pickEach("name", "last-delivered-id", "pending"), "xinfo", "groups", s.key.name)
	for group, names := range s.consumers {
		s.expect(names, consumerNames, "xinfo", "consumers", s.key.name, group)
	}
}

// flush returns an error if the server has failed.
func (s *storedComparison) flush(ctx context.Context) error {
	for i, r := range s.dst.pipeline(ctx, s.reads) {
		e, err, ofTimes := s.expected[i], r.Err(), r.Name() == "hpexpiretime"
		switch {
		case e.key.err != nil, ofTimes && s.dst.server.lacksFieldTimes(err):
		case err == nil && reflect.DeepEqual(e.extract(r.Val()), e.want):
		case err == nil && ofTimes:
			e.key.err = errFieldTimes
		case err == nil, errors.Is(err, redis.Nil), hasCode(err, "NOGROUP"):
			e.key.err = errDiffers
		case refused(err), changed(err):
			e.key.err = err
		default:
			return err
		}
	}
	s.reads, s.expected, s.bytes = nil, nil, 0
	return nil
}
