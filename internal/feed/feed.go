package feed

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// These limits are part of the log's format.
const (
	MaxFeeds    = 16
	MaxKey      = 256 // bytes
	MaxPatterns = 8
	MaxPattern  = 256 // bytes
	MinKeep     = 1000
	MaxKeep     = 100 * 365 * 24 * 3600 * 1000
	MinSize     = 1 << 10
	MaxSize     = 1 << 50
)

// Feed is the setting of one feed.
type Feed struct {
	ID       uint64 // the Num of the first List that had it
	Key      []byte // of the stream; no other feed has it, in any database
	StreamDB uint8
	DB       uint8 // of the keys that may match
	Patterns [][]byte
	Events   []kv.Event // empty = all
	Keep     int64      // ms
	Size     int64      // bytes of the stream, and of the outboxes of each group
}

// Check returns what is wrong with a setting, in words for the user.
func (f *Feed) Check() error {
	switch {
	case len(f.Key) == 0 || len(f.Key) > MaxKey:
		return fmt.Errorf("the key of a feed must have 1 to %d bytes", MaxKey)
	case len(f.Patterns) == 0 || len(f.Patterns) > MaxPatterns:
		return fmt.Errorf("give --match 1 to %d times", MaxPatterns)
	case slices.ContainsFunc(f.Patterns, func(p []byte) bool { return len(p) == 0 || len(p) > MaxPattern }):
		return fmt.Errorf("a pattern of --match must have 1 to %d bytes", MaxPattern)
	case f.DB == kv.FunctionDB || f.StreamDB == kv.FunctionDB:
		return errors.New("there is no such database")
	case slices.ContainsFunc(f.Events, func(e kv.Event) bool { return !Reported(e) }):
		return errors.New("--events takes the names of keyspace events except new")
	case f.Keep < MinKeep || f.Keep > MaxKeep:
		return errors.New("--keep must be between 1 second and 100 years")
	case f.Size < MinSize || f.Size > MaxSize:
		return errors.New("--size must be between 1KiB and 1PiB")
	}
	return nil
}

// Reported says whether an event can appear in a feed.
func Reported(e kv.Event) bool { return e.Class() != 0 && e != kv.EventNew }

// Shown returns the event that stands for another in a feed. Some have no keyspace notification.
func Shown(e kv.Event) kv.Event {
	switch e {
	case kv.EventFlush:
		return kv.EventDel
	case kv.EventPiece:
		return kv.EventRestore
	}
	return e
}

// EndsStream says whether an event of a stream's key means that the stream was deleted or replaced.
func EndsStream(e kv.Event) bool {
	return e.Class() != kv.ClassStream && e != kv.EventExpire && e != kv.EventPersist && e != kv.EventNew
}

// IsStream says whether a key is the feed's stream.
func (f *Feed) IsStream(db uint8, key []byte) bool {
	return db == f.StreamDB && bytes.Equal(key, f.Key)
}

// Matches says whether a key is in the feed's database and fits one of its patterns.
func (f *Feed) Matches(db uint8, key []byte) bool {
	return db == f.DB && slices.ContainsFunc(f.Patterns, func(p []byte) bool { return glob.Match(p, key, false) })
}

// Wants says whether the feed has entries for an event.
func (f *Feed) Wants(e kv.Event) bool {
	return Reported(e) && (len(f.Events) == 0 || slices.Contains(f.Events, e))
}

// SameEntries says whether two settings differ in no more than ID, Keep, Size and the order of their lists.
func (f *Feed) SameEntries(other *Feed) bool {
	for e := range kv.Events() {
		if f.Wants(e) != other.Wants(e) {
			return false
		}
	}
	return bytes.Equal(f.Key, other.Key) && f.StreamDB == other.StreamDB && f.DB == other.DB &&
		slices.EqualFunc(sortedSet(f.Patterns), sortedSet(other.Patterns), bytes.Equal)
}

func sortedSet(list [][]byte) [][]byte {
	return slices.CompactFunc(slices.SortedFunc(slices.Values(list), bytes.Compare), bytes.Equal)
}

// List has all feeds. A value is never changed once made.
type List struct {
	Num   uint64 // grows with each edit; 0 = there has been none
	Feeds []Feed // ascending by ID
	// Dropping has the keys of up to MaxFeeds dropped feeds, until all groups have confirmed that.
	Dropping []string
}

// Number implements settings.List.
func (l List) Number() uint64 { return l.Num }

// Find returns the feed with a key, or nil.
func (l List) Find(key []byte) *Feed {
	for i := range l.Feeds {
		if bytes.Equal(l.Feeds[i].Key, key) {
			return &l.Feeds[i]
		}
	}
	return nil
}

// ByID returns the feed with an ID, or nil.
func (l List) ByID(id uint64) *Feed {
	for i := range l.Feeds {
		if l.Feeds[i].ID == id {
			return &l.Feeds[i]
		}
	}
	return nil
}

// HasStream says whether a key is the stream of any feed. It matches none, or feeds could fill each other.
func (l List) HasStream(db uint8, key []byte) bool {
	f := l.Find(key)
	return f != nil && f.StreamDB == db
}

// With adds a feed that has passed Check, or replaces the one with its key. It keeps that one's ID if
// the two have the SameEntries. The caller heeds MaxFeeds.
func (l List) With(f Feed, now int64) List {
	next := l.Without(f.Key, now)
	f.ID = next.Num
	if old := l.Find(f.Key); old != nil && old.SameEntries(&f) {
		f.ID = old.ID
	}
	next.Feeds = append(next.Feeds, f)
	slices.SortFunc(next.Feeds, func(a, b Feed) int { return cmp.Compare(a.ID, b.ID) })
	return next
}

// Without removes the feed with a key, if there is one. The result is numbered by the time, in ms,
// so that a ctrler that has lost edits does not use their numbers again.
func (l List) Without(key []byte, now int64) List {
	feeds := slices.DeleteFunc(slices.Clone(l.Feeds), func(f Feed) bool { return bytes.Equal(f.Key, key) })
	dropping := slices.DeleteFunc(slices.Clone(l.Dropping), func(other string) bool { return other == string(key) })
	return List{Num: max(l.Num+1, uint64(max(now, 0))), Feeds: feeds, Dropping: dropping}
}

// Append appends the encoding that ReadList reads.
func (l List) Append(b []byte) []byte {
	b = wire.AppendUvarints(b, l.Num, uint64(len(l.Feeds)))
	for _, f := range l.Feeds {
		b = wire.AppendBytes(append(b, f.StreamDB, f.DB), f.Key)
		b = wire.AppendUvarints(b, f.ID, uint64(f.Keep), uint64(f.Size), uint64(len(f.Patterns)))
		for _, p := range f.Patterns {
			b = wire.AppendBytes(b, p)
		}
		b = wire.AppendUvarints(b, uint64(len(f.Events)))
		for _, e := range f.Events {
			b = append(b, byte(e))
		}
	}
	return wire.AppendStrings(b, l.Dropping)
}

// ReadList reads what List.Append wrote. The result shares nothing with the input.
func ReadList(r *wire.Reader) List {
	l := List{Num: r.Uvarint()}
	var lastID uint64
	for range r.Int(MaxFeeds) {
		f := Feed{StreamDB: r.Byte(), DB: r.Byte(), Key: bytes.Clone(r.Bytes()), ID: r.Uvarint(), Keep: int64(r.Uvarint()), Size: int64(r.Uvarint())}
		for range r.Int(MaxPatterns) {
			f.Patterns = append(f.Patterns, bytes.Clone(r.Bytes()))
		}
		for _, e := range r.Bytes() {
			f.Events = append(f.Events, kv.Event(e))
		}
		if err := f.Check(); err != nil || f.ID <= lastID || f.ID > l.Num || l.Find(f.Key) != nil {
			r.Fail("feed %d", f.ID)
		}
		lastID = f.ID
		l.Feeds = append(l.Feeds, f)
	}
	l.Dropping = r.Strings()
	return l
}
