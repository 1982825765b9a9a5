package settings

import (
	"shardkv/internal/feed"
	"shardkv/internal/wire"
)

// Tags in the ctrler's log.
const (
	TagCacheEdit byte = 28 // since cluster version 6
	TagFeedEdit  byte = 29 // since cluster version 9
)

// List is a setting that the ctrler stores and replaces as a whole, and that each shard logs.
type List interface {
	// Number grows with each edit. It is 0 before the first.
	Number() uint64
	Append(b []byte) []byte
}

// Edit is a command of the ctrler's log. The zero value changes nothing.
type Edit[L List] struct {
	From uint64 // the number of the list that it replaces
	To   L
}

// The edits of each list.
type (
	CacheEdit = Edit[Caches]
	FeedEdit  = Edit[feed.List]
)

// Replaces says whether the edit applies to a stored list.
func (e Edit[L]) Replaces(stored L) bool {
	return e.From == stored.Number() && e.To.Number() > e.From
}

// Kind names the command for errors.
func (Edit[L]) Kind() string { return "edit a setting" }

// Append appends the command.
func (e Edit[L]) Append(b []byte) []byte {
	tag := TagCacheEdit
	if _, ofFeeds := any(e).(FeedEdit); ofFeeds {
		tag = TagFeedEdit
	}
	return e.AppendBody(append(b, commandVersion, tag))
}

// AppendBody appends what ReadEdit reads.
func (e Edit[L]) AppendBody(b []byte) []byte { return e.To.Append(wire.AppendUvarints(b, e.From)) }

// ReadEdit reads an Edit behind its tag.
func ReadEdit[L List](r *wire.Reader, readList func(*wire.Reader) L) Edit[L] {
	return Edit[L]{r.Uvarint(), readList(r)}
}
