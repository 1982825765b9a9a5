package rediscopy

import (
	"context"
	"errors"
	"hash/maphash"
	"slices"
	"strings"
)

// maxStreamBytes bounds the remembered names of streams. Further ones are found by a scan.
const maxStreamBytes = 32 << 20

// mayChangeGroups reports whether a command may change a stream without an invalidation. It only
// keeps the lag short: after the stop, all streams are compared whatever has run.
func mayChangeGroups(name string) bool {
	parent, _, _ := strings.Cut(name, "|")
	switch parent {
	case "xadd", "xdel", "xtrim", "xlen", "xrange", "xrevrange", "xread", "xinfo", "xpending":
		return false
	}
	return strings.HasPrefix(name, "x")
}

var nameSeed = maphash.MakeSeed()

// session follows a source through one tracker.
type session struct {
	*follower
	link    *link
	tracker *tracker
	last    survey

	databases   map[int]bool // that have had keys on either side: an invalidation names none
	streams     map[dbKey]bool
	streamBytes int
	moreStreams bool
	skipped     map[uint64]bool // hashes of the keys that cannot be copied as they are
	moreSkipped int64

	librariesCopied bool // and unchanged since
	groupsChanged   bool // perhaps, since consumer groups were last compared

	changes, unread int // keys in the latest round
}

// verify returns an error unless the source still has its data, and the copy is still this command's.
func (s *session) verify(ctx context.Context) error {
	if err := s.resurvey(ctx); err != nil {
		return err
	}
	s.owner.watch(ctx, s.link)
	switch {
	case s.owner.Flushed:
		return errCopyFlushed
	case s.owner.Written:
		return errOtherWriter
	}
	return nil
}

// resurvey also notes what may have changed without an invalidation.
func (s *session) resurvey(ctx context.Context) error {
	now, err := s.link.resurvey(ctx, s.last)
	if err == nil {
		err = s.owner.advance(now.positions())
	}
	if err != nil {
		return err
	}
	for _, db := range now.databases(s.Redis.db) {
		s.databases[db] = true
	}
	for addr, p := range now {
		s.groupsChanged = s.groupsChanged || slices.ContainsFunc(p.commandsSince(s.last[addr]), mayChangeGroups) || p.calls("info") == 0 // no statistics
		s.librariesCopied = s.librariesCopied && !p.ran(s.last[addr], libraryCommands...) && p.calls("info") > 0
	}
	s.last = now
	return nil
}

// scan goes through the keys of both sides.
func (s *session) scan(ctx context.Context) error {
	if err := s.resurvey(ctx); err != nil { // a database may have been filled before tracking began
		return err
	}
	empty, done, estimate := s.empty, int64(0), s.last.sum(s.Redis.db, "keys")
	s.empty = false
	err := s.link.scanRedis(ctx, s.last, "", func(c copier, names []string) (err error) {
		if empty {
			err = s.copy(ctx, c, newKeys(names))
		} else {
			err = s.reconcile(ctx, c, names)
		}
		done += int64(len(names))
		s.Progress(done, max(done, estimate))
		return s.relieve(ctx, err)
	})
	if err != nil || empty {
		return err
	}
	return s.link.scanExtraKeys(ctx, func(c copier, names []string) error {
		s.databases[c.db] = true
		return s.relieve(ctx, s.reconcile(ctx, c, names))
	})
}

// relieve keeps the tracker from overflowing during a scan.
func (s *session) relieve(ctx context.Context, err error) error {
	switch {
	case err != nil:
		return err
	case s.tracker.halfFull():
		return s.round(ctx)
	}
	return s.tracker.err()
}

// round copies what has changed before it began.
func (s *session) round(ctx context.Context) error {
	s.changes, s.unread = 0, 0
	names, err := s.tracker.take()
	if err != nil {
		return err
	}
	err = s.verify(ctx)
	if err == nil {
		err = s.followLibraries(ctx)
	}
	if err != nil {
		return err
	}
	groups := s.groupsChanged
	s.groupsChanged = false
	slices.Sort(names)
	for db := range s.databases {
		for batch := range slices.Chunk(names, scanCount) {
			if err := s.reconcile(ctx, s.link.copier(ctx, db), batch); err != nil {
				return err
			}
		}
	}
	if groups || s.stop.Err() != nil {
		return s.followGroups(ctx, names)
	}
	return nil
}

// followGroups copies the streams whose consumer groups differ, except those in the sorted
// names, which have just been compared. It reads no entries of the others, since a change of
// those would have come with an invalidation.
func (s *session) followGroups(ctx context.Context, compared []string) error {
	visit := func(c copier, names []string) error {
		c.skipEntries = true
		return s.reconcile(ctx, c, slices.DeleteFunc(names, func(name string) bool {
			_, found := slices.BinarySearch(compared, name)
			return found
		}))
	}
	if s.moreStreams {
		return s.link.scanRedis(ctx, s.last, "stream", visit)
	}
	streams := map[int][]string{}
	for k := range s.streams {
		streams[k.db] = append(streams[k.db], k.name)
	}
	for db, names := range streams {
		for batch := range slices.Chunk(names, scanCount) {
			if err := visit(s.link.copier(ctx, db), batch); err != nil {
				return err
			}
		}
	}
	return nil
}

// reconcile copies or deletes the keys that differ. Comparing first tells writes from
// invalidations that come of expiry or of another database, and spares a rescan its writes.
func (s *session) reconcile(ctx context.Context, c copier, names []string) error {
	c.anyDifference = true
	keys, err := c.compareBatch(ctx, names)
	if err != nil {
		return err
	}
	return s.copy(ctx, c, slices.DeleteFunc(keys, func(k *key) bool {
		if k.difference == "" {
			s.note(c, k, nil)
		}
		return k.difference == ""
	}))
}

func (s *session) copy(ctx context.Context, c copier, differing []*key) error {
	if len(differing) == 0 {
		return nil
	}
	if err := s.verify(ctx); err != nil {
		return err
	}
	c.once = true
	c.keepsEarlier = true
	var names []string
	for _, k := range differing {
		names = append(names, k.name)
	}
	var stale []*key
	for i, k := range c.copyBatch(ctx, names) {
		var reason error
		switch {
		case k.err == nil:
			s.result.countCopied(c.db, k)
		case k.partial, !final(k.err) && !changed(k.err):
			return k.err
		case changed(k.err):
			s.unread++
			s.tracker.add(k.name)
		case errors.Is(k.err, errGone):
			stale = append(stale, k)
		case c.src.server.raised(k.err): // The earlier copy may be all that is left.
			reason = k.err
		default:
			stale, reason = append(stale, k), k.err
		}
		if s.note(c, k, reason); reason == nil && !differing[i].expiring {
			s.changes++
		}
	}
	return s.delete(ctx, c, stale)
}

// delete also removes the older copy of a key that has become too large.
func (s *session) delete(ctx context.Context, c copier, keys []*key) error {
	if c.noDatabase != nil || len(keys) == 0 {
		return nil
	}
	// A replica may have been emptied by its primary while the keys were read.
	if err := s.resurvey(ctx); err != nil {
		return err
	}
	return retry(ctx, func() error {
		for i, r := range c.dst.pipeline(ctx, forEach(keys, "del")) {
			n, err := r.Int64()
			if !final(err) {
				return err
			}
			if s.result.Deleted += n; hasCode(err, "NOPERM") {
				s.note(c, keys[i], err)
			}
		}
		return nil
	})
}

// note remembers whether a key is a stream, and reports it once if it is skipped.
func (s *session) note(c copier, k *key, skipped error) {
	id := dbKey{c.db, k.name}
	switch size := len(k.name) + nameOverhead; {
	case s.streams[id] == (k.kind == "stream"):
	case s.streams[id]:
		delete(s.streams, id)
		s.streamBytes -= size
	case s.streamBytes+size <= maxStreamBytes:
		s.streams[id] = true
		s.streamBytes += size
	default:
		s.moreStreams = true
	}
	hash := maphash.Comparable(nameSeed, id)
	switch {
	case skipped == nil:
		delete(s.skipped, hash)
		return
	case s.skipped[hash]:
		return
	case len(s.skipped) < maxSkipped:
		s.skipped[hash] = true
	default:
		s.moreSkipped++
	}
	s.Report(Problem{c.db, k.name, skipped.Error()})
}
