// Package plan chooses the way by which the waiting items of a pipeline reach their leaders.
// It is pure. It does not know which group has a key, so the router may refuse a way, and Next
// then chooses another. node/router/DESIGN.md has the table of all ways.
package plan

import (
	"cmp"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/kv/condition"
	"shardkv/internal/kv/generic"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/wave"
)

// Way is how items are executed.
type Way uint8

const (
	Local        Way = iota // the node answers them, and sends their messages
	Rounds                  // the router sends them in batches, and falls back as each needs it
	Probes                  // reads show that they would find their queues empty
	Wide                    // they are logged as one atomic batch
	SpanningRead            // they only read, and their groups answer for one instant
	Forwarded               // the leader of their keys runs them as a chain
	Chain                   // this node runs them as one transaction, which is given up at any failure
	Transaction             // this node runs one item as a transaction
	ways
)

// Kind is what an Item is.
type Kind uint8

const (
	Data    Kind = iota // a command on data
	Exec                // the commands between MULTI and EXEC
	Script              // EVAL or FCALL
	Publish             // PUBLISH or SPUBLISH
	Reply               // only its reply is left, such as QUEUED
)

// Item describes a command that was admitted and is not answered yet.
type Item struct {
	Kind     Kind
	Data     *kv.Command
	Keys     int          // that an Exec or a Script declares
	Commands []kv.Command // of an Exec; nil if only a transaction can run it
	Alone    bool         // an Exec may change the state of its connection
	Watches  bool         // an Exec has some, and so shares its way with no other item
	Bytes    int          // of a Script's arguments
	Writes   bool         // a Script may write
	SentBack bool         // a leader has lately found that a Script must run at its client's node
}

func (it Item) onData() bool { return it.Kind == Data }
func (it Item) local() bool  { return it.Kind == Publish || it.Kind == Reply }

// Facts describes the waiting items and their connection.
type Facts struct {
	Waiting      int // at least 1
	Item         func(i int) Item
	LedElsewhere func(n int) bool // whether the first n items have a leader to be forwarded to
	Families     *shard.Families
	Redirect     bool // the rules of Redis Cluster apply
	Ordered      bool // the items take effect in their order, and not only those of one shard
	Tracking     bool // the client's reads are registered at this node as they run
	Failed       bool // an earlier write of the pipeline has failed
	Idle         bool // the last polls have found nothing
	Blocking     bool // the only item is an attempt of a blocking pop
	AmongScripts bool // scripts have lately queued for a key of that pop
	Anchored     bool // the only item is a write to a key that scripts contend for
}

// Choice is the way of the first items.
type Choice struct {
	Way     Way
	Items   int
	MaySpan bool // a wide batch takes the place of a transaction, and so is worth two phases
	inTurn  int  // see History
}

// History is what the outcomes of a connection's earlier choices mean for the next one.
type History struct {
	chainLimit  int       // the most items in a chain; the only field that is kept between pipelines
	begun       bool      // some items of the pipeline have been answered
	wideRefused bool      // further wide batches of several items would probably be refused too
	inTurn      int       // so many of the first items run one by one
	refused     [ways]int // how many of the first items each way has refused
}

// After adds the outcome of a choice among the waiting items. ran is 0 if the way refused them.
func (h History) After(c Choice, ran, waiting int) History {
	h.inTurn = max(c.inTurn-ran, 0)
	switch {
	case c.Way == Wide && ran == 0:
		h.wideRefused = h.wideRefused || c.MaySpan || c.Items == 1 // A short one is refused for spanning groups.
	case c.Way == Chain && ran == 0: // another chain would probably fail too
		h.chainLimit = c.Items / 2
		h.inTurn = waiting
	case c.Way == Chain && ran < c.Items:
		h.chainLimit = 2 * ran
	case c.Way == Chain, c.Way == SpanningRead && ran > 0:
		h.chainLimit = max(cmp.Or(h.chainLimit, firstChainLimit), 2*ran)
	}
	if ran == waiting {
		return History{chainLimit: h.chainLimit}
	}
	h.refused[c.Way] = c.Items
	if ran > 0 {
		h.begun = true
		clear(h.refused[:])
	}
	return h
}

// Next returns the next way, and how many items take it. Local, Rounds and Transaction never refuse.
func Next(f *Facts, h History) Choice {
	c := f.next(h)
	mayRead := h.refused[SpanningRead] != c.Items
	if (c.Way == Chain || c.Way == Transaction) && mayRead && f.leading(c.Items, Item.onlyReads) == c.Items {
		c.Way = SpanningRead
	}
	return c
}

// onlyReads says whether an item may be part of a spanning read.
func (it Item) onlyReads() bool {
	if it.onData() {
		return wave.Fits(*it.Data)
	}
	unfit := func(cmd kv.Command) bool { return !wave.Fits(cmd) }
	return it.local() || len(it.Commands) > 0 && !it.Alone && !it.Watches && !slices.ContainsFunc(it.Commands, unfit)
}

// next is Next without spanning reads.
func (f *Facts) next(h History) Choice {
	mayProbe := f.Idle && !f.Failed && !h.begun && h.refused[Probes] == 0
	switch {
	case f.Blocking:
		return Choice{Way: f.wayOfPop(h), Items: 1}
	case h.inTurn > 0:
		return f.inTurn(h, h.inTurn)
	case mayProbe && f.leading(f.Waiting, f.hasProbe) == f.Waiting:
		return Choice{Way: Probes, Items: f.Waiting}
	case f.Anchored && !f.Failed && h.refused[Forwarded] == 0:
		if f.forwards(1) {
			return Choice{Way: Forwarded, Items: 1}
		}
		return Choice{Way: Chain, Items: 1}
	}
	if n := f.firstRound(); n > 0 {
		return f.inTurn(h, n)
	}
	n, chained := f.chainLength(cmp.Or(h.chainLimit, firstChainLimit))
	if !h.wideRefused {
		if wide := f.wideLength(n, f.Waiting); wide > 0 && h.refused[Wide] != wide {
			return Choice{Way: Wide, Items: wide, MaySpan: wide == 1 || chained}
		}
	}
	switch {
	case !chained || f.Failed:
		return f.inTurn(h, n)
	case h.refused[Forwarded] != n && f.forwards(n):
		return Choice{Way: Forwarded, Items: n}
	}
	return Choice{Way: Chain, Items: n}
}

// inTurn begins to run n items one by one. Consecutive commands on data still go together, and so do messages.
func (f *Facts) inTurn(h History, n int) Choice {
	switch first := f.Item(0); {
	case first.local():
		return Choice{Way: Local, Items: f.leading(n, Item.local), inTurn: n}
	case first.onData() && !NeedsTransaction(*first.Data) && (h.refused[Wide] == 1 || !f.writesAcross(first)):
		return Choice{Way: Rounds, Items: f.roundsLength(n), inTurn: n}
	case h.refused[Wide] != 1 && f.wideLength(1, 1) == 1:
		return Choice{Way: Wide, Items: 1, MaySpan: true, inTurn: n}
	case h.refused[Forwarded] != 1 && f.forwards(1):
		return Choice{Way: Forwarded, Items: 1, inTurn: n}
	}
	return Choice{Way: Transaction, Items: 1, inTurn: n}
}

// roundsLength returns how many of the first n items go in rounds, given that the first does.
func (f *Facts) roundsLength(n int) int {
	for i := 1; i < n; i++ {
		if it := f.Item(i); !it.onData() || f.writesAcross(it) {
			return i
		}
	}
	return n
}

// writesAcross says whether a command on data is better off as a wide batch of its own. In rounds
// it would be a transaction.
func (f *Facts) writesAcross(it Item) bool {
	cmd := it.Data
	if f.Redirect || !cmd.Splittable() && cmd.Op != kv.OpMSet {
		return false
	}
	return cmd.IsWrite() && f.Families.Spans(cmd.Keys()) && txn.FitsWide(*cmd) && cmd.Weight() <= txn.MaxWideWeight
}

// wayOfPop lets a pop queue with the scripts that use its key, which it would otherwise make conflict.
// A pop over several slots prefers a wide batch, which has no conflicts with pushes.
func (f *Facts) wayOfPop(h History) Way {
	pop := *f.Item(0).Data
	queues := f.AmongScripts && !f.Failed && len(pop.Keys()) <= kv.MaxKeys
	wide := f.Families.Spans(pop.Keys()) && txn.FitsWide(pop) && pop.Weight() <= txn.MaxWideWeight
	switch {
	case queues && h.refused[Forwarded] == 0 && f.forwards(1):
		return Forwarded
	case queues:
		return Transaction
	case wide && !h.wideRefused:
		return Wide
	}
	return Rounds
}

// NeedsTransaction says whether a command must run at this node, as the only waiting item. A SORT
// with patterns reads keys that it does not name.
func NeedsTransaction(cmd kv.Command) bool {
	_, unnamedKeys := generic.AsPatternSort(cmd)
	return unnamedKeys
}

// hasProbe leaves out a poll that gets -CROSSSLOT, which its probe would not show.
func (f *Facts) hasProbe(it Item) bool {
	return it.onData() && condition.Polls(*it.Data) && !(f.Redirect && shard.SpansSlots(it.Data.Keys()))
}

// leading returns how many of the first items have a property, up to a limit.
func (f *Facts) leading(limit int, has func(Item) bool) (n int) {
	for n < limit && has(f.Item(n)) {
		n++
	}
	return n
}
