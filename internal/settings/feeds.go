package settings

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"shardkv/internal/feed"
	"shardkv/internal/kv"
)

const (
	defaultKeepSeconds = 24 * 3600
	defaultFeedSize    = 1 << 30
)

// FeedSpec is the setting of a feed as users, routes and backups state it.
type FeedSpec struct {
	Key         string   `json:"key"` // of the stream
	Match       []string `json:"match"`
	DB          int      `json:"db"`
	StreamDB    *int     `json:"stream_db"`        // nil = DB
	Events      []string `json:"events,omitempty"` // empty = all
	KeepSeconds float64  `json:"keep_seconds"`     // 0 = the default
	Size        int64    `json:"size"`             // bytes; 0 = the default
}

// SpecOf returns a feed's setting, with no field left to its default.
func SpecOf(f feed.Feed) FeedSpec {
	s := FeedSpec{Key: string(f.Key), DB: kv.DBNumber(f.DB), StreamDB: new(kv.DBNumber(f.StreamDB)), KeepSeconds: float64(f.Keep) / 1000, Size: f.Size}
	for _, p := range f.Patterns {
		s.Match = append(s.Match, string(p))
	}
	for _, e := range f.Events {
		s.Events = append(s.Events, e.String())
	}
	return s
}

// SpecsOf returns the settings of all feeds.
func SpecsOf(list feed.List) (specs []FeedSpec) {
	for _, f := range list.Feeds {
		specs = append(specs, SpecOf(f))
	}
	return specs
}

// Parse returns the feed without its ID, or what is wrong in words for the user.
func (s FeedSpec) Parse() (feed.Feed, error) {
	streamDB := *cmp.Or(s.StreamDB, &s.DB)
	if min(s.DB, streamDB) < 0 || max(s.DB, streamDB) >= kv.Databases {
		return feed.Feed{}, fmt.Errorf("--db and --stream-db must be between 0 and %d", kv.Databases-1)
	}
	if slices.ContainsFunc(append([]string{s.Key}, s.Match...), func(text string) bool { return !utf8.ValidString(text) }) {
		return feed.Feed{}, errors.New("the key and the patterns of a feed must be UTF-8: in a pattern, ? stands for any byte")
	}
	f := feed.Feed{
		Key: []byte(s.Key), DB: kv.DBOf(s.DB), StreamDB: kv.DBOf(streamDB), Size: cmp.Or(s.Size, defaultFeedSize),
		Keep: int64(math.Round(1000 * cmp.Or(s.KeepSeconds, defaultKeepSeconds))),
	}
	for _, p := range s.Match {
		f.Patterns = append(f.Patterns, []byte(p))
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(s.Events))) {
		e, known := reportedEvent(name)
		if !known {
			return feed.Feed{}, fmt.Errorf("--events %.40q: want names of keyspace events except new, such as set,del,expired", name)
		}
		f.Events = append(f.Events, e)
	}
	return f, f.Check()
}

func reportedEvent(name string) (kv.Event, bool) {
	for e := range kv.Events() {
		if feed.Reported(e) && e.String() == name {
			return e, true
		}
	}
	return 0, false
}
