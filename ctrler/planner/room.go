package planner

import "slices"

// HasRoom says whether so many storage hosts are up, and the planner would find a place
// for that many voters of every group.
func HasRoom(in Input, voters int) bool {
	in.Replicas = voters
	in.Groups = slices.Clone(in.Groups)
	for i := range in.Groups {
		in.Groups[i].Voters = max(in.Groups[i].Voters, voters)
	}
	c := newCluster(in)
	usable := filter(c.autoHosts(), func(h *host) bool { return h.live && !h.Short })
	if len(usable) < voters {
		return false
	}
	c.apportion()
	for _, g := range filter(c.groups, (*group).stays) {
		if g.formed && !g.Led { // Its size is not known.
			return false
		}
		c.resize(g)
		if len(g.target) < voters {
			return false
		}
	}
	return true
}
