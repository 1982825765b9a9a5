package txn

import (
	"iter"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
)

// COPY, RENAME and MOVE of a large collection only note their source, the stored collection. The commit locks
// all keys, then reads the source and sends its rows in slices of about one part each. So the collection is
// never in memory whole.

const (
	maxCopyWeight = 16 << 30

	// shortDiskBytes is how much a transaction may rename while a disk is short. The rows are
	// stored three times for a while, and in the log, which must fit the store's margin.
	shortDiskBytes = 32 << 20

	// CopyTimeouts is the time for a round of a copy. A store may stall while it compacts the
	// parts, and a client that gives up before recovery does loses them all.
	CopyTimeouts = 2

	// copyMemory holds a page and a slice, each of which may pass partWeight by a row.
	copyMemory = 2 * partWeight * (2 + writeCopies)
)

func collectionWeight(header kv.Value) int { return int(header.Bytes + header.Len*rowWeight) }

// Lend implements kv.Lender.
func (a remote) Lend(db uint8, name []byte) (*kv.Source, []kv.Element) {
	k := a.use(kv.Key{DB: db, Name: string(name)})
	a.observeAllFields(k) // every copy asks, whatever its size
	header := k.state.Value
	weight := collectionWeight(header)
	if weight <= 2*a.plan.partWeight() {
		return nil, nil
	}
	a.lent += weight
	return &kv.Source{DB: db, Key: name, Header: header}, nil
}

// Copies says whether a body has copied a large collection, which Commit has yet to read.
func (a *Attempt) Copies() bool { return a.lent > 0 }

func (k *key) streamed() bool { return k.op.Write != nil && k.op.Write.Source != nil }

// scheduled returns the op that the commit prepares first for a key. For a copy, it is the write without
// elements, so that all keys are locked before copiedSlices reads the source.
func (k *key) scheduled() Op {
	op := k.op
	if k.streamed() {
		w := *op.Write
		w.Source, w.Elements = nil, nil
		op.Write, op.Watch = &w, Token{}
	}
	return op
}

// admitCopies checks the size of the copies and reserves their memory, before anything is locked. Large ones
// count as new data, which a group that is short of disk refuses.
func (a *Attempt) admitCopies(keys []*key) error {
	weight, stored := 0, int64(0)
	for _, k := range keys {
		if k.streamed() {
			header := k.op.Write.Source.Header
			weight += collectionWeight(header)
			stored += header.Bytes + header.Len*kv.RowOverhead
		}
	}
	a.grows = a.grows || stored > shortDiskBytes
	if weight > maxCopyWeight {
		return ErrCopyTooLarge
	} else if weight > 0 {
		a.take(copyMemory)
	}
	return a.err
}

// copiedSlices reads the source of each copy and yields its rows, one slice at a time. The bool marks a
// shard's last slice, without which the shard discards its parts as incomplete. It ends early if the attempt
// fails.
func (a *Attempt) copiedSlices(keys []*key) iter.Seq2[Op, bool] {
	copies := slices.DeleteFunc(slices.Clone(keys), func(k *key) bool { return !k.streamed() })
	return func(yield func(Op, bool) bool) {
		for i, k := range copies {
			endsShard := !slices.ContainsFunc(copies[i+1:], func(later *key) bool { return later.shard == k.shard })
			if !a.sliceCopy(k, endsShard, yield) {
				return
			}
		}
	}
}

// sliceCopy yields the slices of one copy: the source's rows with the transaction's changes applied. It
// returns false if yield stops it or the attempt fails.
func (a *Attempt) sliceCopy(k *key, endsShard bool, yield func(Op, bool) bool) bool {
	w, first, rows := k.op.Write, k.scheduled(), kv.NewOverlay(uncached{remote{a}})
	rows.Apply([]kv.Write{*w})
	var elements []kv.Element
	weight, more := 0, true
	rows.Elements(w.DB, w.Key, w.Value, kv.Range{}, func(sub, value []byte) bool {
		if weight >= a.plan.partWeight() {
			more = a.err == nil && yield(first.further(elements), false)
			elements, weight = make([]kv.Element, 0, len(elements)), 0
		}
		e := kv.Element{Sub: sub, Value: value} // neither view reuses them
		elements, weight = append(elements, e), weight+elementWeight(e)
		return more
	})
	last := first.further(elements)
	last.Watch = k.op.Watch
	return more && a.err == nil && yield(last, endsShard)
}

// copyRound returns the Prepares that send one slice, or nil if there are too many parts. The other groups get
// empty parts, or they would think the transaction idle and start its recovery. Each Prepare is added to its
// schedule for applyParts, without Ops to save memory.
func (a *Attempt) copyRound(groups []*schedule, op Op, last bool, home shard.ID) (round []Step) {
	a.progress(CopyTimeouts)
	for _, g := range groups {
		part, ops := g.last[op.Shard(a.cluster.Keys())], []Op{op}
		if part == nil {
			part, ops = g.last[g.rounds[0][0].Shard], nil
		} else if last {
			part.complete()
		}
		if part.Part++; part.Part > math.MaxUint16 {
			a.fail(ErrCopyTooLarge)
			return nil
		}
		step := *part
		g.rounds = append(g.rounds, []Step{step})
		step.Home, step.Ops, step.Grows = home, ops, ops != nil && a.grows
		round = append(round, step)
	}
	return round
}

// uncached reads a collection in ascending order, and keeps nothing.
type uncached struct{ remote }

func (a uncached) Elements(db uint8, name []byte, _ kv.Value, r kv.Range, fn func(sub, value []byte) bool) {
	k := a.keys[kv.Key{DB: db, Name: string(name)}]
	for r.Hint = max(a.plan.partWeight()/rowWeight, 1); ; {
		q := a.scanQuery(k, r)
		q.Retry = true // an election must not undo the parts so far
		answers, err := a.cluster.Query([]Query{q})
		if err == nil {
			err = answers[0].Verdict.Err()
		}
		if a.fail(err); err != nil {
			return
		}
		page := answers[0].Elements
		if slices.ContainsFunc(page, func(e kv.Element) bool { return !fn(e.Sub, e.Value) }) || !answers[0].More {
			return
		}
		r = r.After(page[len(page)-1].Sub)
	}
}
