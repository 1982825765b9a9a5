package sim

// flaw is a rule broken outside of the groups: in the router, consensus, the
// clocks, the ctrler's callers. The zero value is the product.
type flaw uint8

const (
	sound flaw = iota
	stampRenewed
	boundariesChanged
	boundariesKept
	batchSplit
	laneIDsReused
	refusalAfterDoubt
	lostIsRefused
	deliveredTwice
	laneGivenUp
	restampedAfterPause
	noClockGuard
	guardAtExchangesOnly
	writesBeforeExchange
	upperMedian
	ownClockForReads
	noReadIndex
	leftAtOnce
	noRequestID
	joinUnasked
	owedDropForbids
)

// mutant is a flaw that the oracles must notice. Those of the product's own code are patches.
type mutant struct {
	name  string
	flaw  flaw
	seeds int // tried; 0 = the usual number
}

const usualSeeds = 32

var mutants = []mutant{
	{name: "stamp renewed at each try", flaw: stampRenewed},
	{name: "restamped after a long pause", flaw: restampedAfterPause},
	{name: "boundaries changed while in doubt", flaw: boundariesChanged},
	{name: "boundaries kept before any doubt", flaw: boundariesKept},
	{name: "batch split over two entries", flaw: batchSplit},
	{name: "lane ids used again after a crash", flaw: laneIDsReused, seeds: 100},
	{name: "refusal reported after doubt", flaw: refusalAfterDoubt},
	{name: "lost leadership taken for a refusal", flaw: lostIsRefused, seeds: 200},
	{name: "transport delivers an attempt twice", flaw: deliveredTwice, seeds: 200},
	{name: "a lane given up for one shard's sake", flaw: laneGivenUp, seeds: 100},
	{name: "no clock guard", flaw: noClockGuard, seeds: 100},
	{name: "guard only at exchanges", flaw: guardAtExchangesOnly, seeds: 200},
	{name: "writes before the term's first exchange", flaw: writesBeforeExchange},
	{name: "upper median of clocks", flaw: upperMedian, seeds: 200},
	{name: "replica's own clock for reads", flaw: ownClockForReads},
	{name: "no ReadIndex", flaw: noReadIndex, seeds: 200},
	{name: "leave without waiting", flaw: leftAtOnce},
	{name: "no request id on ctrler commands", flaw: noRequestID, seeds: 200},
	{name: "join without the group's assent", flaw: joinUnasked},
	{name: "an owed Drop forbids a new epoch", flaw: owedDropForbids, seeds: 200},
}
