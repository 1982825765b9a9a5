package api

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/internal/base/glob"
	"shardkv/internal/base/timespan"
	"shardkv/internal/diag"
	"shardkv/internal/kv"
	"shardkv/node/access/acl"
)

// diagnostics is package ops/diagnostics. Its answers hold only what the user may read.
type diagnostics interface {
	Space(ctx context.Context, u *acl.User, q diag.SpaceQuery) (diag.Space, error)
	Inspect(ctx context.Context, u *acl.User, db int, key, cursor string) (diag.Key, error)
	Search(ctx context.Context, u *acl.User, db int, pattern string, cursor uint64) (diag.Found, error)
	Slowlog(ctx context.Context, u *acl.User, count int) diag.List[diag.SlowCommand]
	Clients(ctx context.Context, u *acl.User, count int, byBytes bool) diag.Clients
}

// eventHistory is package ops/events.
type eventHistory interface {
	Events(ctx context.Context, u *acl.User, since time.Time) diag.List[diag.Event]
}

// timeline is what the web page draws of the last hour. Like an overview, its form may change.
type timeline struct {
	Points []TrafficPoint `json:"points"`
	Events []diag.Event   `json:"events"`
}

type diagnosticRoutes struct {
	diagnostics
	history eventHistory
	cluster Cluster
	monitor Monitor
	feeds   feedService
}

func handleDiagnostics(mux *http.ServeMux, o Options) {
	if o.Diagnostics == nil || o.Events == nil {
		return
	}
	d := diagnosticRoutes{o.Diagnostics, o.Events, o.Cluster, o.Monitor, o.Feeds}
	get := http.MethodGet
	mux.Handle("/v1/space", route{get, []string{"db", "prefix", "count"}, diag.Budget, d.space})
	mux.Handle("/v1/inspect", route{get, []string{"db", "key", "cursor"}, diag.Budget, d.inspect})
	mux.Handle("/v1/keys", route{get, []string{"db", "pattern", "cursor"}, diag.Budget, d.search})
	mux.Handle("/v1/slowlog", route{get, []string{"count"}, diag.Budget, d.slowlog})
	mux.Handle("/v1/clients", route{get, []string{"count", "sort"}, diag.Budget, d.clients})
	mux.Handle("/v1/events", route{get, []string{"since"}, ReadBudget, d.events})
	mux.Handle("/v1/timeline", route{get, nil, ReadBudget, d.timeline})
}

// intParam reads a parameter that lies between two bounds, both included.
func intParam(q url.Values, name string, absent, least, most int) (int, error) {
	if !q.Has(name) {
		return absent, nil
	}
	n, err := strconv.Atoi(q.Get(name))
	if err != nil || n < least || n > most {
		return 0, Invalid("%.40q is not a %s: want %d to %d", q.Get(name), name, least, most)
	}
	return n, nil
}

func dbParam(q url.Values, absent int) (int, error) {
	return intParam(q, "db", absent, 0, kv.Databases-1)
}

func countParam(q url.Values) (int, error) {
	return intParam(q, "count", diag.DefaultCount, 1, diag.MaxCount)
}

func (d diagnosticRoutes) slowlog(r *http.Request, q url.Values) (any, error) {
	count, err := countParam(q)
	if err != nil {
		return nil, err
	}
	return d.Slowlog(r.Context(), userOf(r.Context()), count), nil
}

func (d diagnosticRoutes) clients(r *http.Request, q url.Values) (any, error) {
	count, err := countParam(q)
	if err != nil {
		return nil, err
	}
	order := q.Get("sort")
	if q.Has("sort") && order != "commands" && order != "bytes" {
		return nil, Invalid("%.40q is not an order: want sort=commands or sort=bytes", order)
	}
	return d.Clients(r.Context(), userOf(r.Context()), count, order == "bytes"), nil
}

func (d diagnosticRoutes) space(r *http.Request, q url.Values) (any, error) {
	db, err := dbParam(q, diag.AllDatabases)
	if err != nil {
		return nil, err
	}
	count, err := countParam(q)
	if err != nil {
		return nil, err
	}
	var feeds []adminapi.Feed
	var asking sync.WaitGroup
	if d.feeds != nil && db == diag.AllDatabases && q.Get("prefix") == "" {
		asking.Go(func() { feeds = d.feeds.List(r.Context()) })
	}
	space, err := d.Space(r.Context(), userOf(r.Context()), diag.SpaceQuery{DB: db, Prefix: q.Get("prefix"), Count: count})
	asking.Wait()
	for _, f := range feeds {
		space.OutboxBytes += f.Backlog
	}
	return space, err
}

func (d diagnosticRoutes) inspect(r *http.Request, q url.Values) (any, error) {
	db, err := dbParam(q, 0)
	if err != nil {
		return nil, err
	}
	name := q.Get("key")
	if !q.Has("key") || len(name) > maxKey {
		return nil, Invalid("want key=…, of up to %d bytes", maxKey)
	}
	key, err := d.Inspect(r.Context(), userOf(r.Context()), db, name, q.Get("cursor"))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), ReadBudget)
	defer cancel()
	at, err := d.cluster.Locate(ctx, []byte(name))
	key.Slot = at.Slot
	key.Shard = at.Shard
	key.GID = at.GID
	key.Leader = at.Leader
	return key, err
}

func (d diagnosticRoutes) search(r *http.Request, q url.Values) (any, error) {
	db, err := dbParam(q, 0)
	if err != nil {
		return nil, err
	}
	pattern := q.Get("pattern")
	if pattern == "" || len(pattern) > glob.MaxPattern {
		return nil, Invalid("a pattern of %d bytes: want pattern=…, of 1 to %d bytes", len(pattern), glob.MaxPattern)
	}
	var cursor uint64
	if q.Has("cursor") {
		if cursor, err = strconv.ParseUint(q.Get("cursor"), 10, 64); err != nil {
			return nil, Invalid("%.40q is not a cursor: want the `next` of the last answer", q.Get("cursor"))
		}
	}
	return d.Search(r.Context(), userOf(r.Context()), db, pattern, cursor)
}

func (d diagnosticRoutes) events(r *http.Request, q url.Values) (any, error) {
	age := diag.DefaultEventAge
	if q.Has("since") {
		var err error
		if age, err = timespan.Parse(q.Get("since")); err != nil || age <= 0 {
			return nil, Invalid("%.40q is not a duration: want one such as 90m or 7d", q.Get("since"))
		}
	}
	return d.history.Events(r.Context(), userOf(r.Context()), time.Now().Add(-age)), nil
}

func (d diagnosticRoutes) timeline(r *http.Request, _ url.Values) (any, error) {
	var points []TrafficPoint
	var wg sync.WaitGroup
	if d.monitor != nil {
		wg.Go(func() { points = d.monitor.Hour(r.Context()) })
	}
	events := d.history.Events(r.Context(), userOf(r.Context()), time.Now().Add(-time.Hour))
	wg.Wait()
	return timeline{list(points), events.Items}, nil
}
