package feeds

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/feed"
	"shardkv/internal/kv"
	"shardkv/internal/settings"
	"shardkv/internal/version"
	"shardkv/node/api"
)

const unconfirmed = "the change is stored, but group %d has not confirmed it: see shardkv status, then repeat the command"

// fieldNames puts those of a request in the place of flags, which the command line checks itself.
var fieldNames = strings.NewReplacer("--match", "match", "--db", "db", "--stream-db", "stream_db", "--events", "events", "--keep", "keep_seconds", "--size", "size")

// Create adds a feed, or changes those of its limits that the spec states. It returns the feed's
// settings once the start of every shard has reached the stream.
func (s *Service) Create(ctx context.Context, spec settings.FeedSpec) (settings.FeedSpec, error) {
	f, err := spec.Parse()
	if err != nil {
		return spec, api.Invalid("%s", fieldNames.Replace(err.Error()))
	}
	after, err := s.store(ctx, func(before feed.List) (feed.List, error) {
		old := before.Find(f.Key)
		if old != nil && spec.KeepSeconds == 0 {
			f.Keep = old.Keep
		}
		if old != nil && spec.Size == 0 {
			f.Size = old.Size
		}
		return before.With(f, time.Now().UnixMilli()), s.admit(ctx, before, f)
	})
	if err != nil {
		return spec, err
	}
	id := after.Find(f.Key).ID
	return settings.SpecOf(f), s.await(ctx, after, func(r Report) []int {
		figures, logged := r.find(id)
		return slices.DeleteFunc(r.Shards, func(shard int) bool { return !logged || slices.Contains(figures.Starting, shard) })
	})
}

// admit returns why a feed cannot join a list.
func (s *Service) admit(ctx context.Context, list feed.List, f feed.Feed) error {
	old := list.Find(f.Key)
	_, isCache := s.cfg.Caches().Find(f.StreamDB)
	switch {
	case old != nil && !old.SameEntries(&f):
		return api.Refused("the feed %s has other settings: drop it first", shown(f.Key))
	case old != nil: // Its limits can change while the stream cannot be read.
		return nil
	case len(list.Feeds) >= feed.MaxFeeds:
		return api.Refused("a cluster can have %d feeds: drop one", feed.MaxFeeds)
	case isCache:
		return api.Refused("database %d is a cache, which could evict the stream: add --stream-db", kv.DBNumber(f.StreamDB))
	}
	return s.checkStream(ctx, f)
}

// checkStream accepts a missing key, an empty stream, and one that a feed has filled. It also accepts a key whose
// group is down, since the first delivery checks the same.
func (s *Service) checkStream(ctx context.Context, f feed.Feed) error {
	ctx, cancel := context.WithTimeout(ctx, api.ChangeBudget)
	defer cancel()
	reply := s.read(ctx, f.StreamDB, "TYPE", string(f.Key))
	found := string(reply.Data)
	if found == kv.Stream.String() {
		reply = s.read(ctx, f.StreamDB, "XRANGE", string(f.Key), "-", "+", "COUNT", "1")
	}
	switch {
	case reply.Kind == kv.Error && reply.Err().Code.Retryable():
		return nil
	case reply.Kind == kv.Error:
		return api.Unavailable("cannot read %s, nothing was changed (%s): see shardkv status", shown(f.Key), reply.Data)
	case found == "none":
		return nil
	case found == kv.Stream.String() && (len(reply.Items) == 0 || feed.IsEntry(reply.Items[0])):
		return nil
	}
	return api.Refused("%s is a %s: delete it, or choose another key", shown(f.Key), found)
}

func (s *Service) read(ctx context.Context, db uint8, words ...string) kv.Reply {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	cmd, err := kv.Parse(args)
	if err != nil {
		return kv.ErrorOf(err).Reply()
	}
	cmd.DB = db
	return s.cfg.Do(ctx, cmd)
}

// Drop removes a feed, and leaves its stream. It returns once no shard records for it.
// Until then the list keeps its key, so that the call can be repeated at any node.
func (s *Service) Drop(ctx context.Context, key string) error {
	missing := api.NotFound("there is no feed %s: see shardkv feed list", shown([]byte(key)))
	if s.cfg.Peers.Joined() && s.cfg.Version() < version.Feeds {
		return missing
	}
	name := []byte(key)
	after, err := s.store(ctx, func(before feed.List) (feed.List, error) {
		if before.Find(name) == nil && !slices.Contains(before.Dropping, key) {
			return before, missing
		}
		next := before.Without(name, time.Now().UnixMilli())
		next.Dropping = append(next.Dropping[max(0, len(next.Dropping)+1-feed.MaxFeeds):], key)
		return next, nil
	})
	if err == nil {
		err = s.await(ctx, after, Report.allShards)
	}
	if err != nil {
		return err
	}
	_, _ = s.store(ctx, func(before feed.List) (feed.List, error) { // If the key stays, one more drop succeeds.
		if before.Find(name) != nil {
			return before, missing
		}
		return before.Without(name, time.Now().UnixMilli()), nil
	})
	return nil
}

// Replace leaves the cluster with these feeds alone. It does not wait for their streams, which a standby cannot write.
func (s *Service) Replace(ctx context.Context, specs []settings.FeedSpec) error {
	if len(specs) == 0 && s.Settings().Num == 0 {
		return nil
	}
	if len(specs) > feed.MaxFeeds {
		return api.Invalid("a cluster can have %d feeds", feed.MaxFeeds)
	}
	after, err := s.store(ctx, func(before feed.List) (feed.List, error) {
		now := time.Now().UnixMilli()
		next := feed.List{Num: before.Without(nil, now).Num}
		for _, spec := range specs {
			f, err := spec.Parse()
			if err != nil {
				return next, api.Invalid("the saved feed %s: %v", shown([]byte(spec.Key)), err)
			}
			next = next.With(f, now)
		}
		return next, nil
	})
	if err != nil {
		return err
	}
	return s.await(ctx, after, Report.allShards)
}

func (s *Service) store(ctx context.Context, change func(feed.List) (feed.List, error)) (feed.List, error) {
	if err := version.Require("a feed", version.Feeds, s.cfg.Version()); err != nil && s.cfg.Peers.Joined() {
		return feed.List{}, api.Refused("%v", err)
	}
	_, after, err := s.list.Store(ctx, change)
	return after, err
}

// await tells the nodes a list, until done has named each shard in a report that has the list or a newer one.
func (s *Service) await(ctx context.Context, list feed.List, done func(Report) []int) error {
	return s.list.AwaitShards(ctx, unconfirmed, func() (shards []int) {
		for _, r := range s.survey(ctx) {
			if r.Num >= list.Num {
				shards = append(shards, done(r)...)
			}
		}
		return shards
	})
}

func (r Report) allShards() []int { return r.Shards }

// shown quotes a key unless it is plain text.
func shown(key []byte) string {
	name := string(key[:min(len(key), feed.MaxKey)])
	if strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsPrint(r) }) {
		return strconv.Quote(name)
	}
	return name
}
