package planner

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"shardkv/internal/shard"
)

const (
	// minBytes and minTraffic keep a nearly empty or idle cluster from moving shards
	// for noise: each shard counts as so much larger, and all traffic as so much higher.
	minBytes   = 1 << 20
	minTraffic = 1000

	// minGain is what moving a mean group's score has to save; a gauge at its tolerance costs 1.
	minGain = 1

	// maxShortfall is the part of its size that a group may lack. Tolerances are parts of the
	// mean group, so they alone would let a small group stay empty.
	maxShortfall = 0.75

	// forecastWidth is how many givers and takers a forecast tries first for each of its many moves.
	forecastWidth = 3
)

// tolerance is how far hosts and groups may be from their targets, as fractions.
type tolerance struct{ host, group float64 }

// A gauge is the score of a host or a group, and the range in which it should be.
type gauge struct {
	score, low, high float64
	unit             float64 // the tolerated distance from that range
}

// cost rises so steeply that shards move for the gauges out of tolerance, and hardly for the rest.
func (g *gauge) cost(added float64) float64 {
	e := max(g.low-g.score-added, g.score+added-g.high, 0) / g.unit
	return e * e * e * e
}

// balance chooses shard moves that lower the summed cost of all gauges.
type balance struct {
	c         *cluster
	groups    []*group         // those that stay
	bundles   []*bundle        // all
	mean      float64          // of the groups
	movable   [][]*bundle      // by group
	sets      []int            // by group: how many of its bundles are sets
	gauges    [][]*gauge       // by group: its own and its hosts'
	added     map[*host]int64  // bytes that the moves so far copy to each host
	logged    map[*host]int64  // and those that they add to its logs
	received  map[*group]int64 // bytes of the shards that each group gets
	unflushed int64            // bytes of earlier moves that may not show on the disks yet
	ratio     float64          // see diskRatio
	full      shortfall        // of the last host that had no room for a shard
}

func (c *cluster) newBalance(sets [][]shard.ID, traffic bool, t tolerance) *balance {
	b := &balance{c: c, added: map[*host]int64{}, logged: map[*host]int64{}, received: map[*group]int64{}, ratio: c.diskRatio()}
	b.unflushed = min(c.reclaiming(), unflushedBytes)
	for _, g := range filter(c.groups, func(g *group) bool { return g.Led }) {
		for _, h := range g.arriving() {
			b.added[h] += g.diskBytes()
		}
	}
	f := c.fit()
	b.groups = f.groups
	b.bundles = c.bundles(sets)
	total := b.setScores(traffic)
	b.mean = total / float64(len(b.groups))
	sizes := apply(f.sizes, func(size float64) float64 { return size * total })
	b.movable = make([][]*bundle, len(b.groups))
	b.sets = make([]int, len(b.groups))
	index := map[*group]int{}
	for i, g := range b.groups {
		index[g] = i
		own := &gauge{low: min(sizes[i], b.mean), high: max(sizes[i], b.mean), unit: t.group * b.mean}
		if slices.ContainsFunc(b.groups, func(o *group) bool { return o != g && slices.Equal(o.target, g.target) }) {
			own.unit = min(t.group, t.host) * b.mean // No host tells it from its twin.
		}
		own.unit = min(own.unit, maxShortfall*own.low)
		b.gauges = append(b.gauges, []*gauge{own})
	}
	for k, groups := range f.groupsOf {
		reachable := sumOf(sizes, groups) // A share far from it would only distort the groups.
		size := min(max(f.shares[k]*total, reachable*(1-t.host)), reachable*(1+t.host))
		shared := &gauge{low: size, high: size, unit: t.host * size}
		for _, i := range groups {
			b.gauges[i] = append(b.gauges[i], shared)
		}
	}
	for _, u := range b.bundles {
		if i, ok := index[u.owner]; ok {
			b.count(i, u, 1)
			b.movable[i] = append(b.movable[i], u)
		}
	}
	return b
}

// setScores gives each bundle its share of the bytes plus that of the traffic, and returns their sum.
// A hot one counts as at most one group's traffic: it cannot be split, and must not displace all data.
func (b *balance) setScores(traffic bool) (total float64) {
	var bytes, accesses float64
	for _, u := range b.bundles {
		bytes += float64(u.size())
		accesses += u.Traffic
	}
	for _, u := range b.bundles {
		u.score = float64(u.size()) / bytes
		if traffic {
			u.score += min(u.Traffic, accesses/float64(len(b.groups))) / (accesses + minTraffic)
		}
		total += u.score
	}
	return total
}

// uneven says whether a host or a group is out of tolerance.
func (b *balance) uneven() bool {
	return slices.ContainsFunc(slices.Concat(b.gauges...), func(g *gauge) bool { return g.cost(0) > 1 })
}

// count adds a bundle to a group, or takes it away with a sign of -1.
func (b *balance) count(group int, u *bundle, sign int) {
	if u.isSet() {
		b.sets[group] += sign
	}
	for _, g := range b.gauges[group] {
		g.score += float64(sign) * u.score
	}
}

// rise returns what adding a score to a group costs, apart from the gauges in except.
func (b *balance) rise(group int, score float64, except []*gauge) (cost float64) {
	for _, g := range b.gauges[group] {
		if !slices.Contains(except, g) {
			cost += g.cost(score) - g.cost(0)
		}
	}
	return cost
}

// evacuate places shards of leaving groups, the largest first. If none can move, it returns the group that is stuck.
func (b *balance) evacuate() (moves []shardMove, stuck *group) {
	leaving := filter(b.bundles, func(u *bundle) bool { return u.owner != nil && u.owner.leaving })
	slices.SortStableFunc(leaving, func(x, y *bundle) int {
		return cmp.Or(compare(y.score, x.score), cmp.Compare(x.owner.GID, y.owner.GID))
	})
	for _, u := range leaving {
		best, least := -1, math.Inf(1)
		for i, g := range b.groups {
			// A new group whose hosts are not all logged yet may be waiting for the room that the leaving one takes.
			placed := g.formed || g.known && slices.Equal(g.hosts, g.target)
			if cost := b.rise(i, u.score, nil); cost < least && placed && b.hasRoom(u.owner, g, u.Bytes) {
				best, least = i, cost
			}
		}
		if best < 0 && len(moves) == 0 {
			return nil, u.owner
		}
		if best < 0 || len(moves) >= b.c.batch() {
			break
		}
		moves = append(moves, b.move(u, best, u.owner.name()+" is leaving")...)
	}
	return moves, nil
}

// level greedily makes the moves that gain most. With rest, it spares the shards that
// have moved of late, since traffic that wanders would be chased for ever.
func (b *balance) level(reason string, rest bool) (moves []shardMove) {
	resting := func(id shard.ID) bool {
		_, moved := b.c.memory.Moved[id]
		return moved && rest
	}
	for i := range b.movable {
		b.movable[i] = filter(b.movable[i], func(u *bundle) bool { return !slices.ContainsFunc(u.shards, resting) })
		slices.SortStableFunc(b.movable[i], func(x, y *bundle) int { return cmp.Compare(x.score, y.score) })
	}
	for len(moves) < b.c.batch() && b.uneven() {
		u, to := b.nextMove()
		if u == nil {
			break
		}
		moves = append(moves, b.move(u, to, reason)...)
	}
	if len(moves) == 0 {
		b.c.noRoom = b.full
	}
	return moves
}

// nextMove returns a bundle and the group that should take it, or nil.
func (b *balance) nextMove() (u *bundle, to int) {
	all := make([]int, len(b.groups))
	slopes := make([]float64, len(b.groups))
	for i := range all {
		all[i] = i
		slopes[i] = b.rise(i, b.small(), nil) / b.small() * b.mean
	}
	if b.c.forecast && len(all) > forecastWidth*forecastWidth {
		slices.SortFunc(all, func(i, j int) int { return cmp.Compare(slopes[j], slopes[i]) })
		u, to = b.bestMove(all[:forecastWidth], all[len(all)-forecastWidth:], slopes, false)
	}
	if u == nil {
		u, to = b.bestMove(all, all, slopes, false)
	}
	if u == nil {
		u, to = b.bestMove(all, all, slopes, true)
	}
	return u, to
}

// small is the step in a score by which slopes are measured.
func (b *balance) small() float64 { return b.mean * 1e-6 }

// bestMove is nextMove among some groups. Without overfill, no group takes a shard that it would
// have to pass on to one that is still filling, and a set moves only to even out the numbers of sets.
// A new group would otherwise get all of them, since the largest bundles gain most.
func (b *balance) bestMove(givers, takers []int, slopes []float64, overfill bool) (u *bundle, to int) {
	most, small := 0.0, b.small()
	typical := b.mean * float64(len(b.groups)) / float64(len(b.c.in.Shards)) // Even an empty shard pauses its commands to move.
	filling := slices.ContainsFunc(b.gauges, func(g []*gauge) bool { return g[0].score < g[0].low-g[0].unit })
	for _, i := range givers {
		singles := b.movable[i]
		if b.sets[i] > 0 {
			singles = filter(singles, func(u *bundle) bool { return !u.isSet() })
		}
		for _, j := range takers {
			giver, taker := b.groups[i], b.groups[j]
			bundles := b.movable[i]
			if !overfill && b.sets[j]+1 >= b.sets[i] {
				bundles = singles
			}
			if i == j || len(bundles) == 0 || (slopes[i]-slopes[j]-minGain)*bundles[len(bundles)-1].score/b.mean <= most {
				continue // Not even its largest bundle could gain more.
			}
			if bothPinned(giver, taker) {
				continue
			}
			if own := b.gauges[j][0]; filling && !overfill && own.score >= own.high {
				continue
			}
			gain := func(s float64) float64 {
				return -b.rise(i, -s, b.gauges[j]) - b.rise(j, s, b.gauges[i]) - minGain*max(s, typical)/b.mean
			}
			// The gain is concave in the score, so the best bundle is on either side of its peak.
			peak := sort.Search(len(bundles), func(at int) bool { s := bundles[at].score; return gain(s+small) < gain(s) })
			for at := max(peak-1, 0); at <= peak && at < len(bundles); at++ {
				if g := gain(bundles[at].score); compare(g, most) > 0 && b.hasRoom(giver, taker, bundles[at].Bytes) {
					u, to, most = bundles[at], j, g
				}
			}
		}
	}
	return u, to
}

// bothPinned says that only the operator moves shards between two groups.
func bothPinned(a, b *group) bool {
	return !slices.ContainsFunc(a.target, isAuto) && !slices.ContainsFunc(b.target, isAuto)
}

// hasRoom says whether all hosts of a group can take shards of so many bytes.
func (b *balance) hasRoom(from, to *group, bytes int64) bool {
	for _, h := range slices.Concat(to.hosts, to.target) {
		// The shard passes through the log into the tables.
		stored := b.added[h] + b.diskBytes(bytes)
		need := spaceForMove(h, from, stored+b.logged[h]+b.logGrowth(to, bytes)+b.unflushed)
		limited := h.Auto && bytes > 0
		waits := h.Free < need && !b.c.forecast // Donors give space back between batches.
		if h.live && (h.Short || limited && (waits || !b.canKeep(h, from, stored))) {
			b.full = shortfall{h, need}
			return false
		}
	}
	return true
}

// canKeep says whether a host should store so many bytes of moved shards for good.
func (b *balance) canKeep(h *host, from *group, stored int64) bool {
	if from.leaving {
		return true
	}
	// The replicas that the target adds must still fit, or the next plan would undo this move.
	stored += h.incoming
	if h.incoming > 0 && h.Free < b.c.spaceForCopy(h, stored) {
		return false
	}
	return slices.Contains(from.target, h) || b.c.canSpare(h, stored)
}

// logGrowth returns what a shard adds to a group's log, which is not compressed.
func (b *balance) logGrowth(to *group, bytes int64) int64 {
	return min(bytes, max(logBytes-b.received[to], 0))
}

func (b *balance) diskBytes(bytes int64) int64 { return int64(b.ratio * float64(bytes)) }

// move counts a bundle for another group, and returns the moves of its shards.
func (b *balance) move(u *bundle, to int, reason string) []shardMove {
	if from := slices.Index(b.groups, u.owner); from >= 0 {
		b.count(from, u, -1)
		b.movable[from] = slices.DeleteFunc(b.movable[from], func(other *bundle) bool { return other == u })
	}
	b.count(to, u, 1)
	for _, h := range b.groups[to].target {
		// Over many batches, logs are trimmed and a host of the donor reclaims what it copies.
		if !b.c.forecast {
			b.logged[h] += b.logGrowth(b.groups[to], u.Bytes)
		}
		if !b.c.forecast || !slices.Contains(u.owner.target, h) {
			b.added[h] += b.diskBytes(u.Bytes)
		}
	}
	b.received[b.groups[to]] += u.Bytes
	return apply(u.shards, func(id shard.ID) shardMove { return shardMove{id: id, from: u.owner, to: b.groups[to], reason: reason} })
}

func sum(values []float64) (total float64) {
	for _, v := range values {
		total += v
	}
	return total
}

func sumOf(values []float64, indexes []int) (total float64) {
	for _, i := range indexes {
		total += values[i]
	}
	return total
}
