package planner

// shares returns the part of all data that each host should hold. The parts add up
// to voters and follow the weights, except that zones and machines hold no more copies
// than their limits, and a host at most what most returns.
func shares(hosts []*host, voters int, l limits, most func(*host) float64) map[*host]float64 {
	parts := map[*host]float64{}
	top := 0.0
	for _, h := range hosts {
		parts[h] = most(h)
		top = max(top, 1/h.weight())
	}
	// lower cuts the parts that are largest for their weights, until these hosts hold so many copies.
	lower := func(hosts []*host, copies int) {
		held := func(level float64) (sum float64) {
			for _, h := range hosts {
				sum += min(parts[h], level*h.weight())
			}
			return sum
		}
		if held(top) <= float64(copies) {
			return
		}
		level := solve(top, float64(copies), held)
		for _, h := range hosts {
			parts[h] = min(parts[h], level*h.weight())
		}
	}
	for _, machine := range byDomain(hosts, (*host).machine) {
		lower(machine, l.machine)
	}
	for _, zone := range byDomain(hosts, (*host).zone) {
		lower(zone, l.zone)
	}
	lower(hosts, voters)
	return parts
}

func whole(*host) float64 { return 1 }

// solve bisects for the lowest x up to top at which the rising function f reaches want.
func solve(top, want float64, f func(float64) float64) float64 {
	low := 0.0
	for range 60 {
		if mid := (low + top) / 2; f(mid) < want {
			low = mid
		} else {
			top = mid
		}
	}
	return top
}

// fits says whether hosts have room for so many groups with their voters spread, also
// after losing the largest host if they can spare one.
func fits(hosts []*host, groups, voters int) bool {
	room := func(h *host) int { return min(groups, h.MaxReplicas) }
	var total, largest int
	for _, h := range hosts {
		total += room(h)
		largest = max(largest, room(h))
	}
	return lowestLimits(hosts, voters).allow(hosts, groups, voters, room) && (len(hosts) == voters || total-largest >= groups*voters)
}
