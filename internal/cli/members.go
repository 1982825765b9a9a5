package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"shardkv/node/api"

	ucli "github.com/urfave/cli/v3"
)

func (c *command) members() *ucli.Command {
	return listing(c, "members", "the nodes: state, roles, addresses, disks", "/v1/members", membersText)
}

func membersText(members []api.Member) string {
	t := newTable("NODE", "STATE", "MACHINE", "ZONE", ">WEIGHT", "ROLES", "CLIENT", "PEER", "GOSSIP", "HTTP", "VERSION", ">DISK USED", ">DISK FREE")
	up, placed := 0, false
	for _, m := range members {
		if m.Alive {
			up++
		}
		state, weight := upDown(m.Alive), cmp.Or(m.Weight, 1) // none is known of a node that has not reported yet
		if m.Draining {
			state += ", draining"
		}
		if m.ReplaceIn > 0 {
			state += ", replaced in " + age(time.Duration(m.ReplaceIn)*time.Second)
		}
		noDisk := m.DiskUsed+m.DiskFree == 0
		placed = placed || m.Zone != "" || weight != 1
		t.row(m.Node, state, cmp.Or(m.Machine, "-"), cmp.Or(m.Zone, "-"), fmt.Sprint(weight), roles(m), cmp.Or(m.Client, "?"), cmp.Or(m.Peer, "?"), cmp.Or(m.Gossip, "?"), cmp.Or(m.HTTP, "?"), cmp.Or(m.Version, "?"),
			orUnknown(size(m.DiskUsed), noDisk), orUnknown(size(m.DiskFree), noDisk))
	}
	t.total("total", fmt.Sprintf("%d of %d up", up, len(members)), "", "", "", "", "", "", "", "", "", "", "")
	if !placed {
		t.dropColumns(3, 5)
	}
	if !slices.ContainsFunc(members, func(m api.Member) bool { return m.Machine != "" }) {
		t.dropColumns(2, 3)
	}
	return t.String()
}

func roles(m api.Member) string {
	var parts []string
	if m.Ctrler {
		parts = append(parts, "ctrler")
	}
	var gids []int
	for _, gid := range m.Groups {
		gids = append(gids, int(gid))
	}
	if len(gids) > 0 {
		parts = append(parts, "groups "+ranges(gids))
	}
	switch {
	case m.Auto:
		return "auto: " + cmp.Or(strings.Join(parts, "; "), "none")
	case len(parts) == 0:
		return "gateway"
	}
	return strings.Join(parts, "; ")
}
