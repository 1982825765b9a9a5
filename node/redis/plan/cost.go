package plan

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

const (
	// Costs are in round trips to a group, roughly.
	waitCost        = 1
	transactionCost = 2
	chainCost       = 4 // items that cost less run one by one

	// A chain takes along maxChainGap items in a row that have no cost; more are faster as a batch.
	// One on a collection counts as several, since a transaction may have to fetch its elements.
	maxChainGap   = 32
	collectionGap = 4

	// An ordered pipeline's writes are cheaper one by one than in a chain if a few are so large together.
	maxOrderedBytes = 256 << 10

	maxChainKeys    = 5000
	firstChainLimit = 256       // items
	maxForwardBytes = 256 << 10 // of the arguments that are forwarded together
)

// costs estimates how long items wait for earlier ones, by the rules of the router. It takes
// keys of different slots to be in different shards.
type costs struct {
	total, keys int
	bytes       int              // of the commands on data
	pending     bool             // commands on data precede, since the last wait
	round       kv.Round[uint16] // by slot
}

// add returns the costs with one more item.
func (c costs) add(it Item, f *Facts) costs {
	var keys [][]byte
	if it.onData() {
		keys = it.Data.Keys()
		c.bytes += it.Data.Size()
	}
	c.keys += it.Keys + len(keys)
	switch {
	case it.Kind == Exec, it.Kind == Script, f.Families.Spans(keys):
		return c.wait(transactionCost)
	case it.Kind == Publish && c.pending:
		return c.wait(waitCost)
	case it.local():
		return c.wait(0)
	case len(keys) > 0:
		slot, write := f.Families.Slot(keys[0]), it.Data.IsWrite()
		if c.round.Delays(*it.Data, slot, f.Ordered) || write && it.Data.Alone() && c.round.WritesLast(slot) {
			c = c.wait(waitCost)
		}
		c.round.Add(slot, write)
	}
	c.pending = true
	return c
}

// wait returns the costs once all pending commands have been answered.
func (c costs) wait(cost int) costs {
	return costs{total: c.total + cost, keys: c.keys, bytes: c.bytes}
}

// firstRound is a quick test for the first items, such as SET and GET. It returns how many go in
// rounds without further thought, or 0.
func (f *Facts) firstRound() int {
	if f.Ordered && f.Waiting > 1 {
		return f.leading(f.Waiting, Item.plainRead)
	}
	if f.leading(f.Waiting, Item.plain) == f.Waiting {
		return f.Waiting
	}
	return 0
}

func (it Item) plainRead() bool { return it.plain() && !it.Data.IsWrite() }

// plain says whether an item has no cost, unless its pipeline is ordered.
func (it Item) plain() bool {
	if !it.onData() {
		return false
	}
	spec := it.Data.Op.Spec()
	return spec.Keys.First == spec.Keys.Last && !spec.Flags.Has(kv.FlagWakes|kv.FlagMovableKeys) && !it.Data.Alone()
}

// chainLength returns how many of the first items belong together, and whether a chain pays for
// them. A chain has about limit members at most.
func (f *Facts) chainLength(limit int) (n int, pays bool) {
	if f.Item(0).local() { // it waits for no item
		return f.leading(f.Waiting, Item.local), false
	}
	var sum costs
	gap, end := 0, 0
	for ; n < f.Waiting; n++ {
		it := f.Item(n)
		next := sum.add(it, f)
		waits := next.total > sum.total
		full := next.keys > maxChainKeys || pays && n >= limit || f.Ordered && next.bytes > maxOrderedBytes
		if full || it.Alone || it.Watches || waits && gap > maxChainGap {
			break
		}
		sum = next
		pays = sum.total >= chainCost
		switch {
		case waits:
			gap, end = 0, n+1
		case it.onData() && it.Data.Op.Spec().OnCollections():
			gap += collectionGap
		case it.onData():
			gap++
		}
		if pays && gap > maxChainGap {
			return end, true
		}
	}
	return max(n, 1), pays
}

// wideLength returns how many of the first items are worth a wide batch, or 0. Unless it is full, the
// batch must take no fewer than least, or it would break up a chain.
//
// Most items must write, since reads are cheaper outside the log. An ordered pipeline also logs the
// reads between two writes, which saves a commit, and may leave those at its end for a round of their own.
func (f *Facts) wideLength(least, most int) (n int) {
	var sum costs
	var batch wideBatch
	full, saved := false, 0
	for i := 0; i < most && batch.add(f.Item(i)); i++ {
		it := f.Item(i)
		if it.Watches && most > 1 {
			break
		}
		sum = sum.add(it, f)
		full = batch.commands > txn.MaxWideCommands || batch.weight > txn.MaxWideWeight || sum.keys > maxChainKeys
		if full {
			break
		}
		if batch.writes >= max(batch.reads, 1) {
			n = i + 1
			saved = sum.total
		} else if !f.Ordered || !it.plainRead() || i-n >= maxChainGap {
			break
		}
	}
	end := n
	for f.Ordered && end < least && f.Item(end).plainRead() {
		end++
	}
	if saved == 0 || end < least && !full {
		return 0
	}
	return n
}

type wideBatch struct {
	commands, weight int
	reads, writes    int // items
}

// add says whether an item may follow.
func (b *wideBatch) add(it Item) bool {
	cmds := it.Commands
	if it.onData() {
		cmds = []kv.Command{*it.Data}
	}
	fits := cmds != nil && !it.Alone || it.local()
	for _, cmd := range cmds {
		fits = fits && txn.FitsWide(cmd)
		b.commands++
		b.weight += cmd.Weight()
	}
	if slices.ContainsFunc(cmds, kv.Command.IsWrite) {
		b.writes++
		b.reads = min(b.reads, b.writes) // The reads before a write no longer count against the batch.
	} else if len(cmds) > 0 {
		b.reads++
	}
	return fits
}

// forwards says whether the first n items run at their leader. That pays for a script that writes,
// and for a pop or another write among such scripts.
func (f *Facts) forwards(n int) bool {
	size, pays := 0, f.Blocking || f.Anchored
	for i := range n {
		switch it := f.Item(i); {
		case it.Kind == Exec, it.SentBack, it.onData() && (it.Data.Oversized() != "" || it.Data.Op == kv.OpRestore):
			return false
		case it.onData():
			size += it.Data.Size()
		default:
			size += it.Bytes
			pays = pays || it.Writes
		}
	}
	return pays && size <= maxForwardBytes && !f.Redirect && !f.Tracking && f.LedElsewhere(n)
}
