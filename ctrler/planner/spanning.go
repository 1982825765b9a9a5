package planner

import "fmt"

// A round of WriteMix lasts as long as one of package affinity.
const (
	minSpanningRate = 20 // writes a second; fewer cost too little to give up groups
	linkRounds      = 4  // until the links of a new load are known
	gatherRounds    = 18 // until colocation has done what it can
)

// WriteMix says how many of the cluster's writes have lately spanned groups.
type WriteMix struct {
	All, Spanning float64 // per second, in the last round
	Rounds        int     // in a row in which most did
}

// Next adds the rates of a round.
func (w WriteMix) Next(all, spanning float64) WriteMix {
	if !mostSpan(all, spanning) {
		return WriteMix{}
	}
	return WriteMix{All: all, Spanning: min(spanning, all), Rounds: w.Rounds + 1}
}

func mostSpan(all, spanning float64) bool { return spanning >= minSpanningRate && spanning > all/2 }

// warnSpanning advises fewer groups if most writes need two phases. Groups that share no host
// keep about the rate of a single one.
func (c *cluster) warnSpanning() {
	w := c.in.Writes
	if w.Rounds < linkRounds || !c.measured() {
		return
	}
	hosts := filter(c.hosts, func(h *host) bool { return h.live && h.Auto })
	groups := c.freeGroups()
	advised := max(len(hosts)/max(c.in.Replicas, 1), c.groupsForSize(hosts).groups, 1)
	if len(groups) <= advised || c.exceedsLimit(advised+1) || c.lackForMerge(surplus(groups, advised)).host != nil {
		return
	}
	if w.Rounds < gatherRounds && !mostSpan(w.All, w.Spanning-c.linkedRate()) {
		return
	}
	colocation := "colocation cannot bring their keys together"
	if !c.in.Colocate {
		colocation = "cluster.colocate, which helps if the same keys recur, is not in effect"
	}
	price := "fewer hosts would lead, so other commands and scripts would have less capacity"
	if spare := len(hosts) - advised*c.in.Replicas; spare > 0 {
		price += fmt.Sprintf(", and %d of %d hosts would hold no data", spare, len(hosts))
	}
	setting := fmt.Sprint("cluster.max_groups = ", advised)
	if c.in.MinGroups > advised {
		setting += " with a cluster.min_groups no higher"
	}
	c.warnings = append(c.warnings, fmt.Sprintf("%.0f %% of the writes span groups, and %s: %s would make them cheaper, but %s",
		100*w.Spanning/w.All, colocation, setting, price))
}

// linkedRate estimates how many writes a second colocation may still bring into one group.
func (c *cluster) linkedRate() (rate float64) {
	owners := c.in.Config.Owners
	for _, l := range c.in.Links {
		if owners[l.A] != owners[l.B] {
			rate += l.Rate
		}
	}
	return rate
}
