package plan

import (
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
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

	maxChainKeys    = 5000
	firstChainLimit = 256       // items
	maxForwardBytes = 256 << 10 // of the arguments that are forwarded together
)

// costs estimates how long items wait for earlier ones, by the rules of the router. It takes
// keys of different slots to be in different shards.
type costs struct {
	total, keys int
	pending     bool                     // commands on data precede, since the last wait
	writes      kv.PendingWrites[uint16] // by slot
}

// add returns the costs with one more item.
func (c costs) add(it Item, families *shard.Families) costs {
	var keys [][]byte
	if it.onData() {
		keys = it.Data.Keys()
	}
	c.keys += it.Keys + len(keys)
	switch {
	case it.Kind == Exec, it.Kind == Script, families.Spans(keys):
		return c.wait(transactionCost)
	case it.Kind == Publish && c.pending:
		return c.wait(waitCost)
	case it.local():
		return c.wait(0)
	case len(keys) > 0 && it.Data.IsWrite():
		slot := families.Slot(keys[0])
		if c.writes.Delay(*it.Data, slot) || it.Data.Alone() && c.writes.EndIn(slot) {
			c = c.wait(waitCost)
		}
		c.writes.Add(slot)
	}
	c.pending = true
	return c
}

// wait returns the costs once all pending commands have been answered.
func (c costs) wait(cost int) costs { return costs{total: c.total + cost, keys: c.keys} }

// neverWaits is a quick test for items without a cost, such as SET and GET.
func (it Item) neverWaits() bool {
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
		next := sum.add(it, f.Families)
		waits := next.total > sum.total
		full := next.keys > maxChainKeys || pays && n >= limit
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
func (f *Facts) wideLength(least, most int) (n int) {
	var sum costs
	var batch wideBatch
	full := false
	for ; n < most && batch.add(f.Item(n)); n++ {
		if f.Item(n).Watches && most > 1 {
			break
		}
		next := sum.add(f.Item(n), f.Families)
		full = batch.commands > txn.MaxWideCommands || batch.weight > txn.MaxWideWeight || next.keys > maxChainKeys
		if full {
			break
		}
		sum = next
	}
	if sum.total == 0 || n < least && !full {
		return 0
	}
	return n
}

type wideBatch struct {
	commands, weight int
	reads, writes    int // items
}

// add says whether an item may follow. Most items must write, since reads are cheaper outside the log.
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
	} else if len(cmds) > 0 {
		b.reads++
	}
	return fits && b.writes >= max(b.reads, 1)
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
