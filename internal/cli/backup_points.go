package cli

import (
	"context"
	"fmt"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/backup/archive"
	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"

	"shardkv/internal/kv"
)

// massDeletion is the share of all keys whose loss between two points `backup list` remarks on.
const massDeletion = 0.1

func (c *command) followBackup(ctx context.Context, cmd *ucli.Command) error {
	schedule := archive.Schedule{Every: cmd.Duration("every"), Keep: cmd.Duration("keep")}
	if schedule.Every < time.Second {
		return usagef("--every %v: want 1s or more", schedule.Every)
	}
	if schedule.Keep <= 0 {
		return usagef("--keep %v: want a positive duration, such as 168h for a week", schedule.Keep)
	}
	o, bar, raw, err := c.offlineOptions(cmd)
	if err != nil {
		return err
	}
	clients, err := newClients(cmd)
	if err != nil {
		return err
	}
	o.Progress = bar.showIfSlow
	cluster, clients, err := nodesToFollow(ctx, clients, o.Warn)
	if err != nil && !cmd.IsSet("addr") {
		cluster, clients, err = seedToFollow(ctx, cmd, err, o.Warn)
	}
	if err == nil {
		o.Post = postToAnyNode(cluster, clients...)
		err = archive.Follow(ctx, o, schedule, func(p archive.Point) {
			bar.terminal.end()
			bar.began = time.Time{}
			_ = c.printPoint(p, raw) // a full log must not stop the backups
		})
	}
	bar.terminal.end()
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// nodesToFollow returns the nodes that answer, and their cluster's id. It fails if none does.
func nodesToFollow(ctx context.Context, given []*client, warn func(string)) (cluster string, live []*client, err error) {
	for i, cl := range given {
		id, err := cl.clusterToFollow(ctx)
		switch {
		case err != nil && len(live) == 0 && i == len(given)-1:
			return "", nil, err
		case err != nil:
			warn(err.Error())
		case len(live) > 0 && id != cluster:
			return "", nil, fmt.Errorf("%s and %s belong to different clusters: check --addr", live[0].addr, cl.addr)
		default:
			cluster = id
			live = append(live, cl)
		}
	}
	return cluster, live, nil
}

// seedToFollow is nodesToFollow after the node of a file has failed. It returns the first seed that answers, or else that failure.
func seedToFollow(ctx context.Context, cmd *ucli.Command, failure error, warn func(string)) (cluster string, live []*client, err error) {
	file, _ := findNodeFile(cmd) // It has been read before.
	if file == nil {
		return "", nil, failure
	}
	for _, cl := range file.seedClients(cmd) {
		if cluster, err := cl.clusterToFollow(ctx); err == nil {
			warn(fmt.Sprintf("going on through %s, since this host's node has failed: %v", cl.addr, failure))
			return cluster, []*client{cl}, nil
		}
	}
	return "", nil, failure
}

// clusterToFollow returns the cluster's id. It fails for a wrong address or user, which Follow
// would try for ever.
func (c *client) clusterToFollow(ctx context.Context) (string, error) {
	var status api.Status
	if _, err := c.get(ctx, "/v1/status", nil, answerTimeout, &status); err != nil {
		return "", err
	}
	if status.Cluster.ID == "" {
		return "", fmt.Errorf("%s has not joined a cluster yet: see `shardkv status` and try again", c.addr)
	}
	return status.Cluster.ID, c.postBackup(ctx, backup.PathRenew, backup.Cut{}, new(struct{}))
}

// showIfSlow is show for a point that takes long, since most take a moment.
func (p *backupProgress) showIfSlow(at archive.Progress) {
	if p.began.IsZero() {
		p.began = p.c.now()
	}
	if p.c.now().Sub(p.began) >= backupLogInterval {
		p.show(at)
	}
}

func (c *command) printPoint(p archive.Point, raw bool) error {
	if raw {
		return c.printJSON(p)
	}
	return c.print(fmt.Sprintf("saved the point of %s (%s), keys: %s, stored: %s\n",
		p.Time.Format(archive.TimeLayout), pointKind(p), number(p.Keys), size(p.StoredBytes)))
}

func pointKind(p archive.Point) string {
	if p.Full {
		return "full"
	}
	return "increment"
}

func (c *command) listBackup(ctx context.Context, cmd *ucli.Command) error {
	o, _, raw, err := c.offlineOptions(cmd)
	if err != nil {
		return err
	}
	points, err := archive.List(ctx, o)
	if err != nil {
		return explainInterrupt(ctx, "listed", err)
	}
	if raw {
		return c.printJSON(points)
	}
	return c.print(pointsTable(points, func(p archive.Point) bool { return archive.BeginsSkippingCaches(ctx, o, p) }))
}

func pointsTable(points []archive.Point, beginsSkipping func(archive.Point) bool) string {
	t := newTable("TIME", "KIND", ">KEYS", ">CHANGE", ">STORED", "")
	for i, p := range points {
		before := points[max(i-1, 0)].Keys
		change := none(int(p.Keys - before))
		if p.Keys > before {
			change = "+" + change
		}
		remark := ""
		if lost := before - p.Keys; lost > 0 && float64(lost) >= massDeletion*float64(before) {
			remark = "<- " + percent(lost, before) + " fewer keys"
			if p.Full && beginsSkipping(p) { // The flag begins a chain, so few manifests are read.
				remark = "--skip-caches begins"
			}
		}
		t.row(p.Time.Format(archive.TimeLayout), pointKind(p), number(p.Keys), change, size(p.StoredBytes), remark)
	}
	return t.String()
}

func (c *command) keyHistory(ctx context.Context, cmd *ucli.Command) error {
	if _, err := databaseFlag(cmd, "db"); err != nil {
		return err
	}
	o, bar, raw, err := c.offlineOptions(cmd)
	if err != nil {
		return err
	}
	key := kv.Key{DB: kv.DBOf(cmd.Int("db")), Name: cmd.Args().Get(1)}
	changes, err := archive.History(ctx, o, key)
	bar.terminal.end()
	switch {
	case err != nil:
		return explainInterrupt(ctx, "read", err)
	case raw:
		return c.printJSON(changes)
	case len(changes) == 0:
		return c.print(fmt.Sprintf("no restore point has the key %q in database %d; --db chooses another\n", key.Name, kv.DBNumber(key.DB)))
	}
	t := newTable("TIME", "CHANGE", "TYPE", ">ITEMS", ">SIZE")
	for _, change := range changes {
		if change.Type == "" {
			t.row(change.Time.Format(archive.TimeLayout), change.Change, "-", "-", "-")
		} else {
			t.row(change.Time.Format(archive.TimeLayout), change.Change, change.Type, number(change.Items), size(change.Bytes))
		}
	}
	return c.print(t.String())
}

func (c *command) unfollow(ctx context.Context, cmd *ucli.Command) error {
	cl, _, err := globalFlags(ctx, cmd)
	if err != nil {
		return err
	}
	return cl.postBackup(ctx, backup.PathRelease, backup.Cut{NextWithin: -1}, new(struct{}))
}

func (c *command) verifyBackup(ctx context.Context, cmd *ucli.Command) error {
	o, bar, raw, err := c.offlineOptions(cmd)
	if err != nil {
		return err
	}
	v, err := archive.Verify(ctx, o)
	bar.terminal.end()
	switch {
	case err != nil:
		return explainInterrupt(ctx, "verified", err)
	case v.Points == 0:
		return c.printBackup("verified", v.Summary, raw)
	case raw:
		return c.printJSON(v)
	}
	return c.print(fmt.Sprintf("verified every restore point\npoints: %s, newest: %s, keys: %s\n",
		number(v.Points), v.Time.Format(archive.TimeLayout), number(v.Keys)))
}
