package planner

import (
	"maps"
	"slices"
)

// zoneLimit returns the fewest voters per zone with which these hosts can fill a group.
func zoneLimit(hosts []*host, voters int) int {
	sizes := map[string]int{}
	for _, h := range hosts {
		sizes[h.zone()]++
	}
	for limit := 1; limit < voters; limit++ {
		seats := 0
		for _, n := range sizes {
			seats += min(n, limit)
		}
		if seats >= voters {
			return limit
		}
	}
	return max(voters, 1)
}

func byZone(hosts []*host) (zones [][]*host) {
	all := map[string][]*host{}
	for _, h := range hosts {
		all[h.zone()] = append(all[h.zone()], h)
	}
	for _, zone := range slices.Sorted(maps.Keys(all)) {
		zones = append(zones, all[zone])
	}
	return zones
}

// shares returns the part of all data that each host should hold. The parts add up
// to voters and follow the weights, except that a zone holds at most limit copies,
// and a host at most what most returns.
func shares(hosts []*host, voters, limit int, most func(*host) float64) map[*host]float64 {
	held := func(hosts []*host, level float64) (sum float64) {
		for _, h := range hosts {
			sum += min(most(h), level*h.weight())
		}
		return sum
	}
	top := 0.0
	for _, h := range hosts {
		top = max(top, 1/h.weight())
	}
	zones := byZone(hosts)
	level := solve(top, float64(voters), func(level float64) (sum float64) {
		for _, zone := range zones {
			sum += min(float64(limit), held(zone, level))
		}
		return sum
	})
	parts := map[*host]float64{}
	for _, zone := range zones {
		own := level
		if held(zone, level) > float64(limit) {
			own = solve(level, float64(limit), func(level float64) float64 { return held(zone, level) })
		}
		for _, h := range zone {
			parts[h] = min(most(h), own*h.weight())
		}
	}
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

// fits says whether hosts have room for so many groups with their zones spread, also
// after losing the largest host if they can spare one.
func fits(hosts []*host, groups, voters int) bool {
	limit, seats, total, largest := zoneLimit(hosts, voters), 0, 0, 0
	for _, zone := range byZone(hosts) {
		n := 0
		for _, h := range zone {
			n += min(groups, h.MaxReplicas)
			largest = max(largest, min(groups, h.MaxReplicas))
		}
		seats, total = seats+min(n, limit*groups), total+n
	}
	return seats >= groups*voters && (len(hosts) == voters || total-largest >= groups*voters)
}
