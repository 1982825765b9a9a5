package adminapi

import (
	"fmt"

	"shardkv/internal/settings"
)

// The routes of feeds. PathFeedCreate takes a settings.FeedSpec, and answers with the one in force.
const (
	PathFeeds      = "/v1/feeds"
	PathFeedCreate = "/v1/feeds/create"
	PathFeedDrop   = "/v1/feeds/drop"
)

// FeedKey is the body for PathFeedDrop, and its answer.
type FeedKey struct {
	Key string `json:"key"`
}

// Feed is a stream that the cluster fills. Key and Match are empty for a user who may not list that key.
type Feed struct {
	ID uint64 `json:"id"` // the label of its metrics
	settings.FeedSpec

	LagSeconds float64 `json:"lag_seconds"`   // the age of the oldest event that has not reached the stream
	Backlog    int64   `json:"backlog_bytes"` // of all such events
	Entries    int64   `json:"entries"`       // added since its creation, or the last promotion
	Resets     int64   `json:"resets"`        // among those

	Error      string `json:"error,omitempty"`      // why events do not reach the stream
	Incomplete bool   `json:"incomplete,omitempty"` // some shards did not answer, or are moving
}

// Name returns the key in quotes, or the ID if the key is hidden.
func (f Feed) Name() string {
	if f.Key == "" {
		return fmt.Sprint(f.ID)
	}
	return fmt.Sprintf("%q", f.Key)
}
