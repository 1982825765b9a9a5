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
	score     []float64        // by shard
	mean      float64          // of the groups
	shards    [][]int          // by group
	gauges    [][]*gauge       // by group: its own and its hosts'
	added     map[*host]int64  // bytes that the moves so far copy to each host
	logged    map[*host]int64  // and those that they add to its logs
	received  map[*group]int64 // bytes of the shards that each group gets
	unflushed int64            // bytes of earlier moves that may not show on the disks yet
	ratio     float64          // see diskRatio
	full      shortfall        // of the last host that had no room for a shard
}

func (c *cluster) newBalance(traffic bool, t tolerance) *balance {
	b := &balance{c: c, added: map[*host]int64{}, logged: map[*host]int64{}, received: map[*group]int64{}, ratio: c.diskRatio()}
	b.unflushed = min(c.reclaiming(), unflushedBytes)
	for _, g := range filter(c.groups, func(g *group) bool { return g.Led }) {
		for _, h := range g.arriving() {
			b.added[h] += g.diskBytes()
		}
	}
	f := c.fit()
	b.groups = f.groups
	b.score = c.scores(traffic, len(b.groups))
	b.mean = sum(b.score) / float64(len(b.groups))
	total := sum(b.score)
	sizes := apply(f.sizes, func(size float64) float64 { return size * total })
	b.shards = make([][]int, len(b.groups))
	index := map[shard.GID]int{}
	for i, g := range b.groups {
		index[g.GID] = i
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
	for id, gid := range c.in.Config.Owners {
		if i, ok := index[gid]; ok {
			b.shift(i, b.score[id])
			b.shards[i] = append(b.shards[i], id)
		}
	}
	return b
}

// scores adds each shard's share of the bytes and of the traffic. A hot shard counts
// as at most one group's traffic: it cannot be split, and must not displace all data.
func (c *cluster) scores(traffic bool, groups int) []float64 {
	bytes, accesses := 0.0, 0.0
	for _, l := range c.in.Shards {
		bytes, accesses = bytes+float64(l.Bytes+minBytes), accesses+l.Traffic
	}
	return apply(c.in.Shards, func(l Load) float64 {
		score := float64(l.Bytes+minBytes) / bytes
		if traffic {
			score += min(l.Traffic, accesses/float64(groups)) / (accesses + minTraffic)
		}
		return score
	})
}

// uneven says whether a host or a group is out of tolerance.
func (b *balance) uneven() bool {
	return slices.ContainsFunc(slices.Concat(b.gauges...), func(g *gauge) bool { return g.cost(0) > 1 })
}

func (b *balance) shift(group int, score float64) {
	for _, g := range b.gauges[group] {
		g.score += score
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

// evacuate places shards of leaving groups, the largest first.
func (b *balance) evacuate() (moves []shardMove) {
	for _, g := range filter(b.c.groups, func(g *group) bool { return g.leaving }) {
		for id, gid := range b.c.in.Config.Owners {
			if gid == g.GID {
				moves = append(moves, shardMove{id: shard.ID(id), from: g, reason: g.name() + " is leaving"})
			}
		}
	}
	slices.SortStableFunc(moves, func(x, y shardMove) int { return compare(b.score[y.id], b.score[x.id]) })
	moves = moves[:min(len(moves), b.c.batch())]
	for k, m := range moves {
		best, least := -1, math.Inf(1)
		for i := range b.groups {
			// A group that is not yet logged may be waiting for the room that the leaving one takes.
			if cost := b.rise(i, b.score[m.id], nil); cost < least && (b.groups[i].known || b.groups[i].formed) && b.hasRoom(m.from, b.groups[i], int(m.id)) {
				best, least = i, cost
			}
		}
		if best < 0 {
			if k == 0 {
				b.c.noRoom = b.full
				b.c.warnings = append(b.c.warnings, "no group has the disk space for the shards of "+m.from.name()+": make room or add a host")
			}
			return moves[:k]
		}
		moves[k].to = b.groups[best]
		b.add(m.from, best, int(m.id))
	}
	return moves
}

// level greedily makes the moves that gain most. With rest, it spares the shards that
// have moved of late, since traffic that wanders would be chased for ever.
func (b *balance) level(reason string, rest bool) (moves []shardMove) {
	for i := range b.shards {
		b.shards[i] = filter(b.shards[i], func(id int) bool { _, moved := b.c.memory.Moved[shard.ID(id)]; return !moved || !rest })
		slices.SortStableFunc(b.shards[i], func(x, y int) int { return cmp.Compare(b.score[x], b.score[y]) })
	}
	for len(moves) < b.c.batch() && b.uneven() {
		from, to, k := b.nextMove()
		if k < 0 {
			break
		}
		id := b.shards[from][k]
		b.shards[from] = slices.Delete(b.shards[from], k, k+1)
		b.shift(from, -b.score[id])
		b.add(b.groups[from], to, id)
		moves = append(moves, shardMove{shard.ID(id), b.groups[from], b.groups[to], reason})
	}
	if len(moves) == 0 {
		b.c.noRoom = b.full
	}
	return moves
}

// nextMove returns two groups and a position in the shards of the first, or -1.
func (b *balance) nextMove() (from, to, k int) {
	all := make([]int, len(b.groups))
	slopes := make([]float64, len(b.groups))
	for i := range all {
		all[i] = i
		slopes[i] = b.rise(i, b.small(), nil) / b.small() * b.mean
	}
	k = -1
	if b.c.forecast && len(all) > forecastWidth*forecastWidth {
		slices.SortFunc(all, func(i, j int) int { return cmp.Compare(slopes[j], slopes[i]) })
		from, to, k = b.bestMove(all[:forecastWidth], all[len(all)-forecastWidth:], slopes, false)
	}
	if k < 0 {
		from, to, k = b.bestMove(all, all, slopes, false)
	}
	if k < 0 {
		from, to, k = b.bestMove(all, all, slopes, true)
	}
	return from, to, k
}

// small is the step in a score by which slopes are measured.
func (b *balance) small() float64 { return b.mean * 1e-6 }

// bestMove is nextMove among some groups. Without overfill, no group takes a shard that it would
// have to pass on to one that is still filling.
func (b *balance) bestMove(givers, takers []int, slopes []float64, overfill bool) (from, to, k int) {
	most, small := 0.0, b.small()
	typical := b.mean * float64(len(b.groups)) / float64(len(b.score)) // Even an empty shard pauses its commands to move.
	filling := slices.ContainsFunc(b.gauges, func(g []*gauge) bool { return g[0].score < g[0].low-g[0].unit })
	k = -1
	for _, i := range givers {
		for _, j := range takers {
			giver, taker := b.groups[i], b.groups[j]
			shards := b.shards[i]
			if i == j || len(shards) == 0 || (slopes[i]-slopes[j]-minGain)*b.score[shards[len(shards)-1]]/b.mean <= most {
				continue // Not even its largest shard could gain more.
			}
			if !slices.ContainsFunc(giver.target, isAuto) && !slices.ContainsFunc(taker.target, isAuto) {
				continue // Between pinned groups, the operator moves shards.
			}
			if own := b.gauges[j][0]; filling && !overfill && own.score >= own.high {
				continue
			}
			gain := func(s float64) float64 {
				return -b.rise(i, -s, b.gauges[j]) - b.rise(j, s, b.gauges[i]) - minGain*max(s, typical)/b.mean
			}
			// The gain is concave in the score, so the best shard is on either side of its peak.
			peak := sort.Search(len(shards), func(at int) bool { s := b.score[shards[at]]; return gain(s+small) < gain(s) })
			for at := max(peak-1, 0); at <= peak && at < len(shards); at++ {
				if g := gain(b.score[shards[at]]); compare(g, most) > 0 && b.hasRoom(giver, taker, shards[at]) {
					from, to, k, most = i, j, at, g
				}
			}
		}
	}
	return from, to, k
}

// hasRoom says whether all hosts of a group can take a shard.
func (b *balance) hasRoom(from, to *group, id int) bool {
	for _, h := range slices.Concat(to.hosts, to.target) {
		// The shard passes through the log into the tables.
		stored := b.added[h] + b.diskBytes(id)
		need := spaceForMove(h, from, stored+b.logged[h]+b.logGrowth(to, id)+b.unflushed)
		limited := h.Auto && b.c.load(id).Bytes > 0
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
func (b *balance) logGrowth(to *group, id int) int64 {
	return min(b.c.load(id).Bytes, max(logBytes-b.received[to], 0))
}

func (b *balance) diskBytes(id int) int64 { return int64(b.ratio * float64(b.c.load(id).Bytes)) }

func (b *balance) add(from *group, to, id int) {
	b.shift(to, b.score[id])
	for _, h := range b.groups[to].target {
		// Over many batches, logs are trimmed and a host of the donor reclaims what it copies.
		if !b.c.forecast {
			b.logged[h] += b.logGrowth(b.groups[to], id)
		}
		if !b.c.forecast || !slices.Contains(from.target, h) {
			b.added[h] += b.diskBytes(id)
		}
	}
	b.received[b.groups[to]] += b.c.load(id).Bytes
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
