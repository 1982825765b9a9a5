package rediscopy

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// maxPending bounds the pending entries of one stream, whose ids are held in memory.
const maxPending = 2_000_000

type streamID struct{ ms, seq uint64 }

var maxID = streamID{math.MaxUint64, math.MaxUint64}

func parseID(reply any) (id streamID) {
	text, _ := reply.(string)
	ms, seq, _ := strings.Cut(text, "-")
	id.ms, _ = strconv.ParseUint(ms, 10, 64)
	id.seq, _ = strconv.ParseUint(seq, 10, 64)
	return id
}

func (id streamID) String() string { return fmt.Sprintf("%d-%d", id.ms, id.seq) }

func (id streamID) compare(o streamID) int {
	return cmp.Or(cmp.Compare(id.ms, o.ms), cmp.Compare(id.seq, o.seq))
}

// next stands in for exclusive ranges, which need Redis 6.2.
func (id streamID) next() streamID {
	if id.seq == math.MaxUint64 {
		return streamID{id.ms + 1, 0}
	}
	return streamID{id.ms, id.seq + 1}
}

// stream is the copy of one stream. An entry may be pending although it was
// deleted, and XCLAIM takes only entries that exist, so such an entry is added
// as a placeholder, claimed and removed again.
type stream struct {
	copier
	*key
	info    map[string]any   // from XINFO STREAM
	groups  []map[string]any // from XINFO GROUPS
	pending []streamID       // pending entries that the copy has not reached
	holes   []streamID       // the placeholders
	leading int              // those before the first entry
	entries int64            // copied so far, without placeholders

	queued      []command
	queuedBytes int
}

type streams struct{}

// copy reads the groups first, so that an entry which is delivered
// meanwhile is delivered again rather than lost.
func (streams) copy(c copier, ctx context.Context, k *key) error {
	s := &stream{copier: c, key: k}
	err := s.readGroups(ctx)
	if err == nil {
		err = s.copy(ctx)
	}
	return streamChanged(err)
}

func streamChanged(err error) error {
	if hasCode(err, "NOGROUP") || hasCode(err, "BUSYGROUP") || hasCode(err, "ERR no such") || hasCode(err, "ERR The XGROUP subcommand requires the key") {
		return errChanged
	}
	return err
}

func (s *stream) copy(ctx context.Context) error {
	reply, err := s.src.do(ctx, "xinfo", "stream", s.name).Result()
	if err != nil {
		return err
	}
	s.info = pairs(reply)
	if err := s.copyEntries(ctx, parseID(s.info["last-generated-id"])); err != nil {
		return err
	}
	if err := s.endEntries(ctx); err != nil {
		return err
	}
	for _, group := range s.groups {
		if err := s.copyGroup(ctx, group); err != nil {
			return err
		}
	}
	return s.finish(ctx)
}

// endEntries precedes the groups.
func (s *stream) endEntries(ctx context.Context) error {
	err := s.addEntry(ctx, maxID, nil)
	if s.entries == 0 { // only MKSTREAM creates a stream without using up an id
		s.queued = append(s.queued, command{"xgroup", "create", s.name, "import", "0", "mkstream"}, command{"xgroup", "destroy", s.name, "import"})
	}
	return err
}

// finish follows the groups.
func (s *stream) finish(ctx context.Context) error {
	if err := s.removePlaceholders(ctx); err != nil {
		return err
	}
	// The counters came with Redis 7, and a group's may not exceed the stream's.
	counters := s.info["entries-added"] != nil && s.dst.server.majorVersion() >= 7
	setID := command{"xsetid", s.name, s.info["last-generated-id"]}
	if counters {
		setID = append(setID, "entriesadded", s.info["entries-added"], "maxdeletedid", s.info["max-deleted-entry-id"])
	}
	s.queued = append(s.queued, setID)
	for _, g := range s.groups {
		if counters && g["entries-read"] != nil {
			s.queued = append(s.queued, command{"xgroup", "setid", s.name, g["name"], g["last-delivered-id"], "entriesread", g["entries-read"]})
		}
	}
	return s.flush(ctx)
}

// queue writes commands in order, a page at a time.
func (s *stream) queue(ctx context.Context, cmd command) error {
	s.queued, s.queuedBytes = append(s.queued, cmd), s.queuedBytes+cmd.size()
	if len(s.queued) < maxPageSize && s.queuedBytes < pageBytes {
		return nil
	}
	return s.flush(ctx)
}

func (s *stream) flush(ctx context.Context) error {
	if err := s.write(ctx, s.queued); err != nil {
		return err
	}
	s.queued = nil
	s.queuedBytes = 0
	s.written.added = s.entries
	return nil
}

func (s *stream) readGroups(ctx context.Context) error {
	groups, err := s.src.do(ctx, "xinfo", "groups", s.name).Slice()
	if err != nil {
		return err
	}
	for _, reply := range groups {
		s.groups = append(s.groups, pairs(reply))
		err := s.eachPending(ctx, pairs(reply), func(p redis.XPendingExt) error {
			if s.pending = append(s.pending, parseID(p.ID)); len(s.pending) > maxPending {
				return refusal(fmt.Sprintf("it has more than %d pending entries", maxPending))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	slices.SortFunc(s.pending, streamID.compare)
	s.pending = slices.Compact(s.pending)
	return nil
}

func (s *stream) eachPending(ctx context.Context, group map[string]any, fn func(redis.XPendingExt) error) error {
	name, _ := group["name"].(string)
	for id := (streamID{}); id != maxID && group["pending"] != int64(0); {
		page, err := s.src.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: s.name, Group: name, Start: id.next().String(), End: "+", Count: maxPageSize}).Result()
		if err != nil || len(page) == 0 {
			return s.src.server.wrap(err)
		}
		for _, p := range page {
			if err := fn(p); err != nil {
				return err
			}
			id = parseID(p.ID)
		}
	}
	return nil
}

// copyGroup reads the pending entries again, since only their ids were kept.
func (s *stream) copyGroup(ctx context.Context, group map[string]any) error {
	name := group["name"]
	consumers, err := s.src.do(ctx, "xinfo", "consumers", s.name, name).Slice()
	if err != nil {
		return err
	}
	s.queued = append(s.queued, command{"xgroup", "create", s.name, name, group["last-delivered-id"]})
	for _, consumer := range consumers {
		if err := s.queue(ctx, command{"xgroup", "createconsumer", s.name, name, pairs(consumer)["name"]}); err != nil {
			return err
		}
	}
	return s.eachPending(ctx, group, func(p redis.XPendingExt) error {
		delivered := time.Now().Add(-p.Idle).UnixMilli()
		if p.Consumer == "" && p.Idle < 0 { // released by XNACK, so anyone may claim it at once
			delivered = 0
		}
		return s.claim(ctx, name, p.ID, p.Consumer, delivered, p.RetryCount)
	})
}

// claim makes an entry pending.
func (s *stream) claim(ctx context.Context, group, id, consumer, deliveredAt, deliveries any) error {
	return s.queue(ctx, command{"xclaim", s.name, group, consumer, 0, id, "time", deliveredAt, "retrycount", deliveries, "force", "justid"})
}

// copyEntries reads raw replies, since the library's maps lose the order of fields.
func (s *stream) copyEntries(ctx context.Context, last streamID) error {
	p := s.pager(s.key)
	for id := (streamID{}); id != last; {
		page, err := p.read(ctx, func(count int) command {
			return command{"xrange", s.name, id.next().String(), last.String(), "count", count}
		})
		if err != nil || len(page) == 0 {
			return err
		}
		for _, reply := range page {
			entry, _ := reply.([]any)
			if len(entry) != 2 {
				return errMalformed
			}
			id = parseID(entry[0])
			fields, _ := entry[1].([]any)
			if err := s.addEntry(ctx, id, fields); err != nil {
				return err
			}
		}
	}
	return nil
}

// addEntry adds a placeholder for each pending entry that is missing before id, and then
// the entry if it has fields.
func (s *stream) addEntry(ctx context.Context, id streamID, fields []any) error {
	for ; len(s.pending) > 0 && s.pending[0].compare(id) <= 0; s.pending = s.pending[1:] {
		hole := s.pending[0]
		if hole == id && fields != nil {
			continue
		}
		if s.holes = append(s.holes, hole); s.entries == 0 {
			s.leading++
		}
		if err := s.queue(ctx, command{"xadd", s.name, hole.String(), "", ""}); err != nil {
			return err
		}
	}
	if fields == nil {
		return nil
	}
	s.entries++
	return s.queue(ctx, append(command{"xadd", s.name, id.String()}, fields...))
}

func (s *stream) removePlaceholders(ctx context.Context) error {
	for i, id := range s.holes {
		remove := command{"xdel", s.name, id.String()}
		if i < s.leading { // trimming leaves max-deleted-entry-id alone
			remove = command{"xtrim", s.name, "minid", id.next().String()}
		}
		if err := s.queue(ctx, remove); err != nil {
			return err
		}
	}
	return nil
}
