package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/standby"
	"shardkv/internal/tooling/sim"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

const simShards = 4

// simGroup runs the product's state machine on rows in memory.
type simGroup struct {
	config machine.Config
	m      *machine.Machine
	rows   *sim.Rows
	older  *sim.Rows // what a survivor of a recovery has, if it is not nil
}

// simCluster answers the routes of a node. The world's mutex guards it.
type simCluster struct {
	w       *standbyWorld
	id      string
	version version.Cluster // as follow is told
	groups  map[shard.GID]*simGroup
	config  shard.Config
	seq     uint64
	pins    map[uint64]map[shard.GID]backup.Pin
	overdue time.Time
	boots   int
	problem string
	heard   string // the last follower
	heardAt int64
	events  string    // stands for all settings
	down    shard.GID // a group that does not answer, or 0
	off     bool      // no node answers
	stalls  bool      // one of its next writes to the destination stalls
	// ahead is by how much its clock is wrong in the times of points. Keys expire by the right one, so that they can be compared.
	ahead time.Duration

	stallsOpening  bool // requests that open it stall; stalledOpening is the last
	stalledOpening backup.RoleRequest
}

func newSimCluster(w *standbyWorld, id string, groups int) *simCluster {
	c := &simCluster{w: w, id: id, version: version.Latest, groups: map[shard.GID]*simGroup{}, pins: map[uint64]map[shard.GID]backup.Pin{}}
	c.config = shard.Config{Num: 1, Groups: map[shard.GID]shard.Group{}}
	for s := range simShards {
		gid := shard.GID(1 + s%groups)
		c.config.Owners = append(c.config.Owners, gid)
		c.config.Groups[gid] = shard.Group{Epoch: 1}
	}
	for gid := range c.config.Groups {
		g := &simGroup{config: machine.Config{GID: gid, Epoch: 1, Base: shard.Empty(simShards)}, rows: new(sim.Rows)}
		g.m = machine.New(g.config)
		g.step(machine.EncodeUpgrade(logTime(), version.Latest))
		g.step(machine.EncodeConfigs(logTime(), c.config))
		c.groups[gid] = g
	}
	return c
}

func logTime() int64 { return time.Now().UnixMilli() }

func (g *simGroup) step(entry []byte) machine.Result { return g.m.Step(g.rows, entry) }

func (c *simCluster) groupOf(s shard.ID) *simGroup { return c.groups[c.config.Owners[s]] }

func (c *simCluster) restart(g *simGroup) {
	m, err := machine.Load(g.config, g.rows)
	must(c.w.t, err)
	g.m = m
}

// boot is restart after the whole site was down.
func (c *simCluster) boot(g *simGroup) {
	c.restart(g)
	g.step(machine.EncodeUnconfirm(logTime()))
	clear(c.pins)
	c.boots++
}

// recover has a group go on from a replica that lacks the latest entries.
func (c *simCluster) recover(g *simGroup) {
	g.rows, g.older = g.older, nil
	c.restart(g)
	c.seq++
	g.step(machine.EncodeRecovered(c.seq))
	g.step(machine.EncodeRepair(logTime(), migrate.Order{Kind: migrate.Verify, Generation: c.seq, Num: c.config.Num, Changed: make([]uint64, simShards)}))
}

// move gives a shard to a group, and drives the move to its end.
func (c *simCluster) move(s shard.ID, gid shard.GID) {
	from, to := c.groupOf(s), c.groups[gid]
	if from == to {
		return
	}
	c.config.Num++
	c.config.Owners = slices.Clone(c.config.Owners)
	c.config.Owners[s] = gid
	for _, g := range c.groups {
		g.older = nil
		g.step(machine.EncodeConfigs(logTime(), c.config))
	}
	lost := migrate.Lost{Num: c.config.Num, Epoch: 1, Shards: []shard.ID{s}}
	from.step(machine.EncodeFreeze(logTime(), lost))
	for task := to.m.Pending()[0]; task.Kind == migrate.Pull; task = to.m.Pending()[0] {
		chunks, err := from.m.Publish().Chunks(from.rows, []migrate.Place{{Shard: s, Cursor: task.Cursor}}, 1<<20)
		must(c.w.t, err)
		to.step(machine.EncodeChunks(logTime(), machine.AppendChunks(nil, chunks)))
	}
	from.step(machine.EncodeDrop(logTime(), lost))
	to.step(machine.EncodeServed(logTime(), lost))
}

func (c *simCluster) batch(s shard.ID, cmd kv.Command) machine.Batch {
	c.seq++
	return machine.Batch{Seq: c.seq, Shard: s, Stamp: logTime(), Commands: []kv.Command{cmd}}
}

func (c *simCluster) send(b machine.Batch) kv.Reply {
	reply := c.groupOf(b.Shard).step(machine.EncodeBatches(logTime(), [][]byte{b.Append(nil)})).Replies[0]
	if reply.Code != machine.OK {
		return kv.ErrorReply(reply.Code.String())
	}
	return reply.Replies[0]
}

func (c *simCluster) states() (all standby.Shards) {
	for s := range shard.ID(simShards) {
		g := c.groupOf(s)
		_, reply := g.m.Publish().Read(g.rows, s, kv.Command{Op: kv.OpGetRole})
		all = append(all, standby.ReadState(wire.NewReader(reply.Data)))
	}
	return all
}

// pin returns the present state of the groups, and their parts of a cut.
func (c *simCluster) pin(patches bool) (pins map[shard.GID]backup.Pin, sources []backup.Source) {
	pins = map[shard.GID]backup.Pin{}
	for _, gid := range slices.Sorted(maps.Keys(c.groups)) {
		g, src := c.groups[gid], backup.Source{GID: gid, Patches: patches}
		for s, owner := range c.config.Owners {
			if owner == gid {
				src.Shards = append(src.Shards, shard.ID(s))
			}
		}
		g.step(machine.EncodeBatches(logTime(), nil))
		pins[gid] = backup.Pin{View: g.m.Publish(), Rows: g.rows.Clone(), Source: src}
		sources = append(sources, src)
	}
	return pins, sources
}

// exported is a key as a backup has it, with its sort keys.
type exported struct {
	expireAt int64
	records  string
}

func exportPins(pins map[shard.GID]backup.Pin) map[kv.Key]exported {
	keys := map[kv.Key]exported{}
	for _, p := range pins {
		for at := (backup.Cursor{}); !at.Done(p.Source); {
			page := backup.Export(p.View, p.Rows, p.Source, at, 1<<16)
			at = page.Cursor
			_ = backup.EachRecord(page.Records, func(rec backup.Record) error {
				keys[rec.Name()] = exported{rec.ExpireAt, checksum(rec.Append([]byte(keys[rec.Name()].records)))}
				return nil
			})
		}
	}
	return keys
}

// changedRows compares two pins of a group.
func changedRows(older, newer backup.Pin) machine.ChangedRows {
	var changed sim.Rows
	for _, pair := range [][2]machine.Reader{{older.Rows, newer.Rows}, {newer.Rows, older.Rows}} {
		for _, row := range pair[0].(*sim.Rows).All() {
			if other, found := pair[1].Get([]byte(row.Key)); !found || string(other) != string(row.Value) {
				changed.Put([]byte(row.Key), nil)
			}
		}
	}
	return func(prefix, from []byte, fn func(row, value []byte, exists bool) bool) {
		changed.Scan(prefix, from, func(row, _ []byte) bool {
			value, exists := newer.Rows.Get(row)
			return fn(row, value, exists)
		})
	}
}

// post is Options.Post.
func (c *simCluster) post(ctx context.Context, path string, in, out any) error {
	w := c.w
	if err := w.delay(ctx); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if c.off {
		return Transient{Err: errOutage}
	}
	switch path {
	case backup.PathRole:
		return c.role(in.(backup.RoleRequest), out.(*backup.Site))
	case backup.PathApply:
		return c.apply(in.([]byte))
	case backup.PathSettings:
		if req := in.(backup.SettingsRequest); req.Exact {
			c.events = req.Settings.Events
		}
	case backup.PathCut:
		c.seq++
		cut := backup.Cut{ID: w.Uint64() | 1, Time: logTime() + c.ahead.Milliseconds(), Shards: simShards, Cluster: c.id, Lasting: true, Resumable: true, Copyable: true}
		cut.Settings = &backup.Settings{Events: c.events}
		c.pins[cut.ID], cut.Sources = c.pin(in.(backup.CutRequest).Patches)
		w.cuts[fmt.Sprintf("%016x", cut.ID)] = cutContents{exportPins(c.pins[cut.ID]), c.events}
		*out.(*backup.Cut) = cut
	case backup.PathRelease:
		news := in.(backup.Cut)
		delete(c.pins, news.ID)
		if holder := c.follower(); news.NextWithin > 0 && (news.Saved || holder == "" || holder == news.Follower) {
			c.heard, c.heardAt = news.Follower, logTime()
			c.overdue = time.Now().Add(time.Duration(news.NextWithin) * time.Second)
			c.problem = news.Problem
		}
	case backup.PathPage:
		return c.page(in.(backup.PageRequest), out.(*[]byte))
	}
	return nil
}

func (c *simCluster) follower() string {
	if logTime()-c.heardAt >= backup.FollowerLife {
		return ""
	}
	return c.heard
}

func (c *simCluster) ticket() backup.Ticket {
	return backup.Ticket{Process: fmt.Sprint(c.boots), Uptime: logTime()}
}

func (c *simCluster) role(req backup.RoleRequest, site *backup.Site) error {
	if c.down != 0 && !req.Partial && !req.Renew && req.Only == nil {
		return Transient{Err: errOutage}
	}
	if req.Next != nil {
		return c.changeRoles(req)
	}
	*site = backup.Site{Cluster: c.id, Ticket: c.ticket(), Version: c.version, Follower: c.follower(), Followed: time.Now().Before(c.overdue)}
	for s, state := range c.states() {
		if c.config.Owners[s] == c.down {
			continue
		}
		site.Shards = append(site.Shards, state)
		if req.Partial {
			site.Only = append(site.Only, shard.ID(s))
		}
	}
	return nil
}

func (c *simCluster) page(req backup.PageRequest, out *[]byte) error {
	p, found := c.pins[req.ID][req.Source.GID]
	if !found {
		return errors.New("the pin is lost")
	}
	var parent *backup.Parent
	if older, found := c.pins[req.Parent][req.Source.GID]; found {
		parent = &backup.Parent{Pin: older, Changed: changedRows(older, p)}
	}
	page, err := backup.ExportChanges(p, parent, req.Cursor, 1<<17, func() bool { return false })
	*out = page.Append(nil)
	return err
}

// shardCommand is what a node sends to one shard for a request.
type shardCommand struct {
	shard shard.ID
	cmd   kv.Command
}

func (c *simCluster) changeRoles(req backup.RoleRequest) error {
	if req.ConfirmsNodes() && c.stallsOpening {
		c.stalledOpening = req
		return Transient{Err: errOutage, InDoubt: true}
	}
	if req.ConfirmsNodes() && req.Ticket.Left(c.ticket()) <= 0 {
		return Transient{Err: errOutage}
	}
	var cmds []shardCommand
	for _, s := range c.w.Perm(simShards) {
		if id := shard.ID(s); req.Only == nil || slices.Contains(req.Only, id) {
			cmds = append(cmds, shardCommand{id, req.Command(id)})
		}
	}
	if c.w.faulty && c.w.IntN(6) == 0 {
		return c.scatter(cmds)
	}
	return c.deliver(cmds)
}

// scatter executes some commands of a request. Each of the others comes later by itself, as its group would get it.
func (c *simCluster) scatter(cmds []shardCommand) error {
	w := c.w
	w.deliverLate()
	for cmd := range slices.Chunk(cmds, 1) {
		if w.IntN(3) > 0 {
			_ = c.execute(cmd)
		} else {
			w.late = append(w.late, func() { _ = c.execute(cmd) })
		}
	}
	return Transient{Err: errOutage, InDoubt: true}
}

func (c *simCluster) apply(body []byte) error {
	_, term, records, _ := backup.ReadApply(body)
	var cmds []shardCommand
	must(c.w.t, backup.EachRecord(records, func(rec backup.Record) error {
		cmd, err := rec.ApplyCommand(term)
		cmd.Large = true
		cmds = append(cmds, shardCommand{c.config.Map().Of(rec.Key), cmd})
		if rec.Form == backup.Patch {
			c.w.reached["patches"]++
		}
		return err
	}))
	return c.deliver(cmds)
}

// deliver executes the commands of a request. After a fault it executes only the first ones, and the
// rest or all of them much later.
func (c *simCluster) deliver(cmds []shardCommand) error {
	w := c.w
	if w.IntN(3) == 0 { // A late request does most harm between two of the same run.
		w.deliverLate()
	}
	if !w.faulty || w.IntN(8) > 0 {
		return c.execute(cmds)
	}
	n := w.IntN(len(cmds) + 1)
	_ = c.execute(cmds[:n])
	late := cmds[n*w.IntN(2):]
	w.late = append(w.late, func() { _ = c.execute(late) })
	return Transient{Err: errOutage, InDoubt: true}
}

func (c *simCluster) execute(cmds []shardCommand) error {
	for _, sc := range cmds {
		before := c.states()
		reply := c.send(c.batch(sc.shard, sc.cmd))
		for reply.Kind == kv.Int && reply.Int != 0 {
			reply = c.send(c.batch(sc.shard, sc.cmd))
		}
		if text := string(reply.Data); text == kv.TextStaleTerm {
			c.w.reached["stale terms"]++
			return Transient{Err: reply.Err()}
		} else if strings.HasPrefix(text, "ERR") || strings.HasPrefix(text, "WRONGTYPE") {
			c.w.fail("REFUSED", "%s at %s: %s", sc.cmd.Name(), c.id, text)
		}
		if reply.Kind == kv.Error {
			return reply.Err()
		}
		c.w.judge(c, before)
	}
	return nil
}
