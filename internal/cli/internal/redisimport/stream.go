package redisimport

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

// maxPending bounds the pending entries of one stream, which are held in memory.
const maxPending = 1_000_000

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
	name     string
	groups   []command  // create groups, consumers and pending entries
	pending  []streamID // pending entries that the copy has not reached
	removals []command  // remove the placeholders
	entries  int64      // copied so far, without placeholders
}

// copyStream reads the groups first, so that an entry which is delivered
// meanwhile is delivered again rather than lost.
func (c copier) copyStream(ctx context.Context, name string) error {
	s := &stream{copier: c, name: name}
	err := s.readGroups(ctx)
	if err == nil {
		err = s.copy(ctx)
	}
	if hasCode(err, "NOGROUP") || hasCode(err, "BUSYGROUP") || hasCode(err, "ERR no such") {
		return errChanged
	}
	return err
}

func (s *stream) copy(ctx context.Context) error {
	reply, err := s.src.do(ctx, "xinfo", "stream", s.name).Result()
	if err != nil {
		return err
	}
	info := pairs(reply)
	last := parseID(info["last-generated-id"])
	if err := s.copyEntries(ctx, last); err != nil {
		return err
	}
	rest := s.placeholders(maxID)
	if s.entries == 0 { // only MKSTREAM creates a stream without using up an id
		rest = append(rest, command{"xgroup", "create", s.name, "import", "0", "mkstream"}, command{"xgroup", "destroy", s.name, "import"})
	}
	setID := command{"xsetid", s.name, last.String()}
	if added := info["entries-added"]; added != nil {
		setID = append(setID, "entriesadded", added, "maxdeletedid", info["max-deleted-entry-id"])
	}
	return s.write(ctx, slices.Concat(rest, s.groups, s.removals, []command{setID}))
}

func (s *stream) readGroups(ctx context.Context) error {
	groups, err := s.src.do(ctx, "xinfo", "groups", s.name).Slice()
	if err != nil {
		return err
	}
	for _, reply := range groups {
		info := pairs(reply)
		group, _ := info["name"].(string)
		create := command{"xgroup", "create", s.name, group, info["last-delivered-id"]}
		if read := info["entries-read"]; read != nil {
			create = append(create, "entriesread", read)
		}
		s.groups = append(s.groups, create)
		consumers, err := s.src.do(ctx, "xinfo", "consumers", s.name, group).Slice()
		if err != nil {
			return err
		}
		for _, consumer := range consumers {
			s.groups = append(s.groups, command{"xgroup", "createconsumer", s.name, group, pairs(consumer)["name"]})
		}
		if err := s.readPending(ctx, group); err != nil {
			return err
		}
	}
	slices.SortFunc(s.pending, streamID.compare)
	s.pending = slices.Compact(s.pending)
	return nil
}

func (s *stream) readPending(ctx context.Context, group string) error {
	for id := (streamID{}); id != maxID; {
		page, err := s.src.XPendingExt(ctx, &redis.XPendingExtArgs{Stream: s.name, Group: group, Start: id.next().String(), End: "+", Count: pageSize}).Result()
		if err != nil || len(page) == 0 {
			return s.src.server.wrap(err)
		}
		for _, p := range page {
			id = parseID(p.ID)
			s.pending = append(s.pending, id)
			s.groups = append(s.groups, command{"xclaim", s.name, group, p.Consumer, 0, p.ID,
				"time", time.Now().Add(-p.Idle).UnixMilli(), "retrycount", p.RetryCount, "force", "justid"})
		}
		if len(s.pending) > maxPending {
			return refusal(fmt.Sprintf("it has more than %d pending entries", maxPending))
		}
	}
	return nil
}

// copyEntries reads raw replies, since the library's maps lose the order of fields.
func (s *stream) copyEntries(ctx context.Context, last streamID) error {
	for id := (streamID{}); id != last; {
		page, err := s.src.do(ctx, "xrange", s.name, id.next().String(), last.String(), "count", pageSize).Slice()
		if err != nil || len(page) == 0 {
			return err
		}
		var adds []command
		for _, reply := range page {
			entry, _ := reply.([]any)
			if len(entry) != 2 {
				return errMalformed
			}
			id = parseID(entry[0])
			fields, _ := entry[1].([]any)
			adds = append(adds, s.placeholders(id)...)
			adds = append(adds, append(command{"xadd", s.name, entry[0]}, fields...))
			s.entries++
		}
		if err := s.write(ctx, adds); err != nil {
			return err
		}
	}
	return nil
}

// placeholders returns an XADD for each pending entry that is missing before next.
func (s *stream) placeholders(next streamID) (adds []command) {
	for ; len(s.pending) > 0 && s.pending[0].compare(next) <= 0; s.pending = s.pending[1:] {
		id := s.pending[0]
		if id == next {
			continue
		}
		adds = append(adds, command{"xadd", s.name, id.String(), "", ""})
		remove := command{"xdel", s.name, id.String()}
		if s.entries == 0 { // trimming leaves max-deleted-entry-id alone
			remove = command{"xtrim", s.name, "minid", id.next().String()}
		}
		s.removals = append(s.removals, remove)
	}
	return adds
}
