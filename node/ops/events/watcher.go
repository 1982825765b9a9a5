package events

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"shardkv/internal/diag"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/migrate"
	"shardkv/node/api"
	"shardkv/node/peers/topology"
)

// leaderlessAfter is how long the ctrler must lack a leader before another node reports on hosts.
const leaderlessAfter = 10 * time.Second

// Watcher turns changes of the routing table into events. Every node records the elections that
// it wins. What all nodes see alike is recorded by one: the ctrler's leader.
type Watcher struct {
	events *Service
	self   string // the id of this node

	won     map[shard.GID]leadership
	ledAt   time.Time // when the ctrler last had a leader
	config  shard.Config
	moving  bool
	version version.Cluster
}

type leadership struct{ epoch, term uint64 }

// NewWatcher returns the watcher of the node with the id self.
func NewWatcher(events *Service, self string) *Watcher {
	return &Watcher{events: events, self: self, won: map[shard.GID]leadership{}, ledAt: time.Now()}
}

// Observe compares the cluster with what the last call saw.
func (w *Watcher) Observe(t *topology.Table, v version.Cluster) {
	w.observeElections(t)
	leads := t.Leaders[0] == w.self
	if t.Leaders[0] != "" {
		w.ledAt = time.Now()
	}
	if leads {
		w.observeHosts(t, "")
	} else if time.Since(w.ledAt) >= leaderlessAfter && firstAlive(t, w.self) {
		w.observeHosts(t, ", as seen from "+w.events.name) // which may be the one that is cut off
	}

	var news []diag.Event
	if w.version != 0 && v > w.version && w.config.Num > 0 {
		news = append(news, diag.Event{Kind: diag.Upgrade, Text: fmt.Sprintf("the cluster version is raised from %d to %d", w.version, v)})
	}
	if moves := describeMoves(w.config, t.Config); moves != "" {
		w.moving = true
		news = append(news, diag.Event{Kind: diag.Move, Text: fmt.Sprintf("config %d moves %s", t.Config.Num, moves)})
	} else if w.moving && atRest(t) {
		w.moving = false
		news = append(news, diag.Event{Kind: diag.Move, Text: fmt.Sprintf("the moves up to config %d are done", t.Config.Num)})
	}
	w.version = v
	w.config = t.Config
	if leads {
		for _, e := range news {
			w.events.Record(e)
		}
	}
}

func (w *Watcher) observeElections(t *topology.Table) {
	for gid, holders := range t.Holders {
		for _, h := range holders {
			now := leadership{h.Epoch, h.Term}
			if h.Node != w.self || !h.Ready || w.won[gid] == now {
				continue
			}
			w.won[gid] = now
			text := fmt.Sprintf("%s becomes the leader of %s, in term %d", w.events.name, api.GroupName(gid), h.Term)
			w.events.Record(diag.Event{Kind: diag.Election, Text: text})
		}
	}
}

// observeHosts compares with the history, not with the last call. So a new leader reports
// the death of the old one, whichever it noticed first.
func (w *Watcher) observeHosts(t *topology.Table, suffix string) {
	up := map[string]bool{}
	for _, node := range t.Nodes { // A host that was replaced has two ids.
		up[node.Name] = up[node.Name] || node.Live()
	}
	for _, name := range slices.Sorted(maps.Keys(up)) {
		switch wasDown := w.events.history.lastSeen(name).Down == name; {
		case name == "":
		case up[name] && wasDown:
			w.events.Record(diag.Event{Kind: diag.Host, Text: name + " is up again" + suffix, Up: name})
		case !up[name] && !wasDown:
			w.events.Record(diag.Event{Kind: diag.Host, Text: name + " is down" + suffix, Down: name})
		}
	}
}

func firstAlive(t *topology.Table, self string) bool {
	for id, node := range t.Nodes {
		if id < self && node.Alive {
			return false
		}
	}
	return true
}

// describeMoves says how many shards change their owner between two configs, or "".
func describeMoves(before, after shard.Config) string {
	if before.Num == after.Num || len(before.Owners) != len(after.Owners) {
		return ""
	}
	shards := 0
	donors, recipients := map[shard.GID]bool{}, map[shard.GID]bool{}
	for s, from := range before.Owners {
		if to := after.Owners[s]; from != 0 && to != from {
			shards++
			donors[from] = true
			recipients[to] = true
		}
	}
	switch shards {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("1 shard from %s to %s", groupNames(donors), groupNames(recipients))
	}
	return fmt.Sprintf("%d shards from %s to %s", shards, groupNames(donors), groupNames(recipients))
}

func groupNames(gids map[shard.GID]bool) string {
	var numbers []string
	for _, gid := range slices.Sorted(maps.Keys(gids)) {
		numbers = append(numbers, fmt.Sprint(gid))
	}
	if len(numbers) == 1 {
		return "group " + numbers[0]
	}
	return "groups " + strings.Join(numbers, ", ")
}

// atRest says whether each group serves all its shards of the newest config.
func atRest(t *topology.Table) bool {
	for gid, shards := range t.Config.Counts() {
		serves := slices.ContainsFunc(t.Holders[gid], func(h topology.Held) bool {
			return h.Ready && h.Config >= t.Config.Num && h.States[migrate.Serving]+h.States[migrate.GCing] >= shards
		})
		if gid != 0 && shards > 0 && !serves {
			return false
		}
	}
	return true
}
