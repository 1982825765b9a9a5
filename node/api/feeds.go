package api

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"shardkv/internal/adminapi"
	"shardkv/internal/settings"
	"shardkv/node/access/acl"
	"shardkv/node/access/rights"
)

// feedLagSeconds is the lag of which status warns. It outlasts elections.
const feedLagSeconds = 10

// feedService is package ops/feeds.
type feedService interface {
	List(ctx context.Context) []adminapi.Feed
	Create(ctx context.Context, spec settings.FeedSpec) (settings.FeedSpec, error)
	Drop(ctx context.Context, key string) error
}

func handleFeeds(mux *http.ServeMux, feeds feedService) {
	if feeds == nil {
		return
	}
	show := func(r *http.Request, _ url.Values) (any, error) {
		all := feeds.List(r.Context())
		hideFeedNames(userOf(r.Context()), all)
		return list(all), nil
	}
	create := func(r *http.Request, _ url.Values) (any, error) {
		var spec settings.FeedSpec
		if err := readBody(r.Body, &spec); err != nil {
			return nil, err
		}
		return feeds.Create(r.Context(), spec)
	}
	drop := func(r *http.Request, _ url.Values) (any, error) {
		var req adminapi.FeedKey
		if err := readBody(r.Body, &req); err != nil {
			return nil, err
		}
		if req.Key == "" {
			return nil, Invalid(`want "key"`)
		}
		return req, feeds.Drop(r.Context(), req.Key)
	}
	mux.Handle(adminapi.PathFeeds, route{http.MethodGet, nil, ReadBudget, show})
	mux.Handle(adminapi.PathFeedCreate, route{http.MethodPost, nil, listBudget, create})
	mux.Handle(adminapi.PathFeedDrop, route{http.MethodPost, nil, listBudget, drop})
}

// hideFeedNames leaves a user the figures of all feeds, but only the names of streams that it may list.
func hideFeedNames(u *acl.User, feeds []adminapi.Feed) {
	for i, f := range feeds {
		if !rights.SeesName(u, *f.StreamDB, f.Key) {
			feeds[i].Key = ""
			feeds[i].Match = []string{}
		}
	}
}

func (s *Status) laggingFeeds() (warnings []string) {
	for _, f := range s.Feeds {
		if f.LagSeconds < feedLagSeconds {
			continue
		}
		why := "its stream's group is slower than the writers: narrow its patterns or events"
		if f.Error != "" {
			why = fmt.Sprintf("the last delivery failed: %.200q", f.Error)
		}
		if strings.HasPrefix(f.Error, "WRONGTYPE") {
			why += "; delete or rename its key"
		}
		warnings = append(warnings, fmt.Sprintf("the feed %s is %.0f s behind, since %s", f.Name(), f.LagSeconds, why))
	}
	return warnings
}
