package archive

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/standby"
)

// This file has the clients, faults and oracles of TestStandbySeeds.

func (w *standbyWorld) deliverLate() {
	for _, deliver := range w.late {
		deliver()
	}
	w.late = nil
}

// diesAfter says whether a process at a cluster dies after a write to the destination. That is
// likelier during a change of roles, which has few writes.
func (w *standbyWorld) diesAfter(c *simCluster, file string) (dies bool) {
	w.locked(func() {
		odds := 300
		if c.states().AnyClosed() && !strings.HasPrefix(file, leasesDir) {
			odds = 6
		}
		dies = w.faulty && w.IntN(odds) == 0
		if dies && c.states().Role() == standby.Demoted && strings.HasPrefix(file, pointsDir) {
			w.reached["final points without a catalog"]++
		}
	})
	return dies
}

// disturb is one step of the clients and of the faults.
func (w *standbyWorld) disturb() {
	for _, c := range []*simCluster{w.primary, w.standby} {
		w.write(c)
	}
	c := []*simCluster{w.primary, w.standby}[w.IntN(2)]
	g := c.groups[shard.GID(1+w.IntN(len(c.groups)))]
	g.step(machine.EncodeTick(logTime()))
	switch n := w.IntN(200); {
	case !w.faulty:
	case n < 2:
		name := slices.Sorted(maps.Keys(w.kills))[w.IntN(len(w.kills))]
		w.kills[name]()
		w.reached["kills"]++
	case n < 6:
		c.move(shard.ID(w.IntN(simShards)), g.config.GID)
	case n < 10:
		c.restart(g)
	case n < 11:
		clear(c.pins)
	case n < 14 && !c.states().AnyClosed():
		c.events = fmt.Sprint(c.id, w.IntN(100))
	case n < 26:
		w.deliverLate()
	}
}

// Here # stands for a small number, and ~ for a kilobyte.
var simCommands = []string{
	"SET s# #", "SET s# # PX #000", "DEL s#", "HSET h# # #", "PEXPIRE h# #000", "RPUSH q# #", "LPOP q#", "SET page ~~~~~~~~~~~~~~~~~~~~~~~", "PEXPIRE page 9#00",
	"RPUSH list # #", "LPOP list", "LSET list # #", "PEXPIRE list 2#000", "HSET hash # #", "PEXPIRE hash 5000", "PEXPIRE hash 6000", "HDEL hash #",
}

func (w *standbyWorld) command(line string) kv.Command {
	for strings.Contains(line, "#") {
		line = strings.Replace(line, "#", fmt.Sprint(1+w.IntN(9)), 1)
	}
	cmd, err := kv.Parse(bytes.Fields([]byte(strings.ReplaceAll(line, "~", strings.Repeat("-", 1024)))))
	must(w.t, err)
	return cmd
}

// write sends commands to a cluster, whatever its role. The counters show whether an acknowledged one is lost.
func (w *standbyWorld) write(c *simCluster) {
	send := func(cmd kv.Command) kv.Reply {
		b := c.batch(c.config.Map().Of(cmd.Args[0]), cmd)
		b.Wide = w.IntN(3) == 0
		return c.send(b)
	}
	switch n := w.IntN(100); {
	case n < 3:
		c.send(c.batch(shard.ID(w.IntN(simShards)), kv.FlushCommand(1, false)))
	case n < 6:
		for i := range 200 { // so many that a flush replaces the database
			cmd := w.command(fmt.Sprint("SET many", i, " #"))
			cmd.DB = 1
			send(cmd)
		}
	case n < 20 && send(w.command("HLEN hash")).Int < 20:
		for i := range 20 {
			send(w.command(fmt.Sprint("HSET hash large", i, " ", strings.Repeat("~", 14))))
		}
	case n < 30 && send(w.command("LLEN list")).Int < 20:
		send(w.command("RPUSH list" + strings.Repeat(" "+strings.Repeat("~", 10), 30)))
	}
	for range 3 {
		send(w.command(simCommands[w.IntN(len(simCommands))]))
	}
	incr := w.command("INCR counter#")
	key := string(incr.Args[0])
	if reply := send(incr); reply.Kind == kv.Int && !w.forced {
		if last := w.counters[key]; last > 0 && reply.Int != last+1 {
			w.fail("LOST", "%s at %s is %d after %d", key, c.id, reply.Int, last)
		}
		w.counters[key] = reply.Int
	}
}

// judge follows each command of a standby that has changed a cluster.
func (w *standbyWorld) judge(c *simCluster, before standby.Shards) {
	now := c.states()
	w.loseEntries(c, now)
	opens := false
	for s := range now {
		opens = opens || before[s].Role == standby.Promoting && !now[s].Closed()
	}
	if opens && !before.HasWrites() {
		if !before.Whole() {
			w.fail("OPEN", "%s opens from %+v", c.id, before)
		}
		if want := w.cuts[before[0].Point.ID].events; c.events != want {
			w.fail("SETTINGS", "%s opens with %q, and its point has %q", c.id, c.events, want)
		}
	}
	isOpen := func(c *simCluster) bool {
		return slices.ContainsFunc(c.states(), func(s standby.State) bool { return !s.Closed() })
	}
	if opens && !w.forced && isOpen(w.primary) && isOpen(w.standby) {
		w.fail("TWO", "both clusters are open")
	}
	if run, _ := now.Progress(); run.Reload && run.First > 1 {
		w.reached["reloads"]++
	} else if run.Target.Number > run.First {
		w.reached["several points at once"]++
	}
	if now = c.states(); now.Whole() && !now.HasWrites() {
		w.compare(c, now[0].Point)
	}
}

// loseEntries now and then has a group of the standby recovered from a replica that lags.
func (w *standbyWorld) loseEntries(c *simCluster, now standby.Shards) {
	g := c.groups[shard.GID(1+w.IntN(len(c.groups)))]
	switch {
	case !w.faulty || slices.ContainsFunc(now, func(s standby.State) bool { return s.Role != standby.Standby }):
		for _, g := range c.groups {
			g.older = nil
		}
	case w.IntN(12) == 0:
		g.older = g.rows.Clone()
	case g.older != nil && w.IntN(150) == 0:
		c.recover(g)
		if !now.Whole() {
			w.reached["recoveries within a run"]++
		}
	}
}

func (w *standbyWorld) compare(c *simCluster, p standby.Point) {
	pins, _ := c.pin(true)
	got, want := exportPins(pins), maps.Clone(w.cuts[p.ID].keys)
	maps.DeleteFunc(want, func(_ kv.Key, v exported) bool { return kv.Expired(kv.Value{ExpireAt: v.expireAt}, logTime()) })
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(got)), maps.Keys(want)) {
		if got[key] != want[key] {
			w.fail("EXPORT", "%s has %s as %v, and its point %d as %v", c.id, key.Quoted(), got[key], p.Number, want[key])
		}
	}
}
