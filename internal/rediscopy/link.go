package rediscopy

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
)

// Options describes a copy or a comparison. The callbacks are required, and are
// called from the caller's goroutine.
type Options struct {
	Redis    URL
	Shardkv  Endpoint
	Progress func(done, estimate int64)
	Report   func(Problem)

	Filter    glob.Filter // The keys that it leaves out are neither written, deleted nor compared.
	Replace   bool        // Import and Export accept a destination with keys.
	StateFile string      // names the source, the cluster and the kind of copy; see ownership

	ModeUnstated bool // nobody has chosen whether shardkv answers CLUSTER
}

// Problem is a key that was not copied, or that differs. Key may hold any bytes;
// Reason is printable.
type Problem struct {
	DB          int
	Key, Reason string
}

// link is the connections to a source and a destination.
type link struct {
	Options
	src, dst *server // src is nil for files
	redis    client  // to whichever of them is not shardkv, for surveys
	copiers  map[int]copier
	writes   *writePoller // of shardkv
}

// connect makes Redis the source, unless export is set.
func connect(ctx context.Context, o Options, export bool) (*link, error) {
	role, other := "source", "destination"
	if export {
		role, other = other, role
	}
	r, err := inspect(ctx, role, o.Redis.Endpoint)
	switch {
	case errors.Is(err, errNoInfo):
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w; check the URL and its password, and for TLS --%s-ca", err, role)
	case r.isShardkv(): // copying a collection onto itself would delete it
		return nil, fmt.Errorf("the %s is a shardkv node: use `shardkv backup` to copy a cluster", role)
	case r.mode() == "sentinel":
		return nil, fmt.Errorf("the %s is a Sentinel: give the address of its primary", role)
	}
	s, err := inspectShardkv(ctx, other, o.Shardkv)
	if err != nil {
		return nil, err
	}
	l := &link{Options: o, src: r, dst: s, redis: r.open(0, noLimit), copiers: map[int]copier{}, writes: newWritePoller(s, o.Filter)}
	if export {
		l.src, l.dst = s, r
	}
	return l, nil
}

func inspectShardkv(ctx context.Context, role string, e Endpoint) (*server, error) {
	s, err := inspect(ctx, role, e)
	if err != nil {
		return nil, fmt.Errorf("%w; check SHARDKV_USER, SHARDKV_PASSWORD and --ca", err)
	}
	return s, nil
}

func (l *link) close() {
	closeAll(l.redis)
	l.writes.close()
	for _, c := range l.copiers {
		c.close()
	}
}

func (l *link) copier(ctx context.Context, db int) copier {
	c, ok := l.copiers[db]
	if !ok {
		c = newCopier(ctx, l.src, l.dst, db)
		l.copiers[db] = c
	}
	return c
}

// resurvey returns an error if a scan since the earlier survey may have missed keys.
func (l *link) resurvey(ctx context.Context, before survey) (now survey, err error) {
	err = retry(ctx, func() (err error) {
		now, err = l.redis.survey(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	return now, now.disturbance(before, l.Redis.db)
}

// visitor takes one page of a scan. Pages come one at a time, so that a key which SCAN
// returns twice is never written by two goroutines.
type visitor func(c copier, names []string) error

// errFound ends a scan at its first key.
var errFound = errors.New("a key was found")

// pagesOf passes the keys that the filter keeps from the pages of one database to visit.
func (l *link) pagesOf(ctx context.Context, db int, visit visitor) func(names []string) error {
	return func(names []string) error {
		names = slices.DeleteFunc(names, func(name string) bool { return !l.Filter.Keeps([]byte(name)) })
		if len(names) == 0 {
			return nil
		}
		return visit(l.copier(ctx, db), names)
	}
}

// scanRedis visits the keys of one type, or of all if kind is empty.
func (l *link) scanRedis(ctx context.Context, nodes survey, kind string, visit visitor) error {
	for _, db := range nodes.databases(l.Redis.db) {
		if err := nodes.scan(ctx, db, kind, l.pagesOf(ctx, db, visit)); err != nil {
			return err
		}
	}
	return nil
}

// scan calls fn with the pages of one database on each node.
func (s survey) scan(ctx context.Context, db int, kind string, fn func(names []string) error) error {
	for addr, p := range s {
		node := p.client.server.openNode(addr, db, noLimit)
		err := node.scan(ctx, kind, fn)
		if node.Close(); err != nil {
			return err
		}
	}
	return nil
}

// sourceHas reports whether a database of Redis has a key that the filter keeps.
func (l *link) sourceHas(ctx context.Context, nodes survey, db int) (bool, error) {
	if !slices.Contains(nodes.databases(l.Redis.db), db) {
		return false, nil
	}
	err := nodes.scan(ctx, db, "", l.pagesOf(ctx, db, func(copier, []string) error { return errFound }))
	if errors.Is(err, errFound) {
		return true, nil
	}
	return false, err
}

// scanShardkv asks one node, whose SCAN covers the whole cluster.
func (l *link) scanShardkv(ctx context.Context, s *server, visit visitor) error {
	return l.eachDatabase(ctx, s, func(node client, db int) error { return node.scan(ctx, "", l.pagesOf(ctx, db, visit)) })
}

// exampleKeys returns one key for each database of the destination that has any which the filter keeps.
func (l *link) exampleKeys(ctx context.Context) (map[int]string, error) {
	examples := map[int]string{}
	return examples, l.eachDatabase(ctx, l.dst, func(node client, db int) error {
		err := node.scan(ctx, "", l.pagesOf(ctx, db, func(_ copier, names []string) error {
			examples[db] = names[0]
			return errFound
		}))
		if errors.Is(err, errFound) {
			return nil
		}
		return err
	})
}

// eachDatabase calls fn for the chosen databases of shardkv.
func (l *link) eachDatabase(ctx context.Context, s *server, fn func(node client, db int) error) error {
	absent := false // If one of the high databases is, so are the others.
	for db := range kv.Databases {
		if !l.Redis.covers(db) {
			continue
		}
		if db > kv.LowDatabases && absent && s.keys(db) == 0 {
			continue
		}
		node := s.openNode(s.Addr, db, noLimit)
		err := node.do(ctx, "ping").Err()
		absent = db > 0 && hasCode(err, "ERR") && refused(err) // at an older cluster version, or with client.redirect
		switch {
		case !absent:
			err = fn(node, db)
		case s == l.src && s.keys(db) > 0:
			err = fmt.Errorf("%w, but database %d has keys: give --addr a node without client.redirect", err, db)
		default:
			err = nil
		}
		if node.Close(); err != nil {
			return err
		}
	}
	return nil
}

// keys is the server's estimate, as of the connection, for db or for all databases.
func (s *server) keys(db int) int64 { return survey{"": {info: s.info}}.sum(db, "keys") }

// warnHiddenKeys returns a warning if shardkv's SCAN leaves out keys that the user may not read.
func warnHiddenKeys(ctx context.Context, s *server) []string {
	node := s.openNode(s.Addr, 0, noLimit)
	defer node.Close()
	if hasCode(node.do(ctx, "type", rand.Text()).Err(), "NOPERM") {
		return []string{warnKeyPatterns}
	}
	return nil
}

// scanExtraKeys visits the keys of shardkv that the source does not have.
func (l *link) scanExtraKeys(ctx context.Context, visit visitor) error {
	return l.scanShardkv(ctx, l.dst, func(c copier, names []string) error {
		var absent []string
		err := retry(ctx, func() error {
			absent = nil
			for i, r := range c.src.pipeline(ctx, forEach(newKeys(names), "type")) {
				if kind, err := r.Text(); !final(err) {
					return err
				} else if kind == "none" || err != nil {
					absent = append(absent, names[i])
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		return visit(c, absent)
	})
}

// warnClusterMode tells those who leave a single Redis that their programs may now choose other key names.
func (l *link) warnClusterMode() []string {
	if !l.ModeUnstated || l.src != nil && (l.src.isCluster() || l.src.isShardkv()) {
		return nil
	}
	return []string{"the nodes answer CLUSTER, so a program from a single Redis may look for its keys under other names: " +
		"set client.standalone = true to prevent that, or false to end this warning"}
}
