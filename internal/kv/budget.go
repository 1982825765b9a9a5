package kv

import "shardkv/internal/version"

// These numbers decide which commands an entry executes, so they are part of the log's
// format from cluster version 3 on.
const (
	entryRead  = 4 << 20
	entryWrite = 2 << 20

	// A row counts with its bytes and RowOverhead. To look one up or to write it takes much
	// longer than to scan it, and counts this much more.
	lookupCost = 208
	writeCost  = 208

	// This replaces entryRead for the search of a collection that exceeds that; see BeginSearch.
	searchRead = entryRead / 8

	// A command reads and writes this much for free. Work in proportion to the arguments
	// is bounded by the size of the entry, and is never deferred because of other commands.
	freeBytes   = 16 << 10
	freePerByte = 4
	freePerArg  = 1024
)

// Budget is what the commands of one log entry may still read and write in collections,
// beside their free share. One Large command or one large intent may pass it. The zero
// Budget has no limit.
type Budget struct {
	limited     bool
	read, write int
	passed      bool
}

// NewBudget returns the budget of an entry in a log of version v.
func NewBudget(v version.Cluster) Budget {
	return Budget{limited: v >= version.EntryBudgets, read: entryRead, write: entryWrite}
}

// MinimalBudget returns a budget that allows each command only its free share.
func MinimalBudget() *Budget { return &Budget{limited: true, passed: true} }

// DeferredReply answers a command that its entry had no budget for, and SkippedReply the
// later commands of its batch. They have had no effect.
var (
	DeferredReply = CodedError(Deferred, textDeferred)
	SkippedReply  = CodedError(Skipped, textDeferred)
)

const textDeferred = "TRYAGAIN the group is overloaded with large commands"

// allowance is how much one command may read and write. The zero value has no limit.
type allowance struct{ read, write int }

func freeShare(c Command) int { return freeBytes + freePerByte*c.Size() + freePerArg*len(c.Args) }

// run executes a staged command within the budget, which may be nil.
func (b *Budget) run(x call, s *Spec, c Command) (Reply, []Write) {
	st := x.stage(c)
	st.inLog = b != nil
	if b == nil || !b.limited || c.Large && b.pass() {
		return st.run(s)
	}
	free := freeShare(c)
	st.most = allowance{free + b.read, free + b.write}
	reply, writes := st.run(s)
	b.read -= min(max(st.cost().read-free, 0), b.read)
	b.write -= min(max(st.cost().write-free, 0), b.write)
	return reply, writes
}

// defers says whether a command is deferred since only a transaction can execute it. No later
// command of its batch may overtake it. A Large one has none, and gets the refusal itself.
func (b *Budget) defers(c Command, p Reply) bool {
	return p.Kind == Error && b != nil && b.limited && !c.Large && NeedsTransaction(p)
}

// pass says whether the entry may pass its budget, which it may once.
func (b *Budget) pass() bool {
	first := !b.passed
	b.passed = true
	return first
}

// Spend says whether the entry may store writes of so many bytes and element rows.
func (b *Budget) Spend(bytes, rows int) bool {
	cost := max(bytes+rows*(RowOverhead+writeCost)-freeBytes, 0)
	if !b.limited || cost <= b.write {
		b.write -= cost
		return true
	}
	return b.pass()
}

// BeginSearch precedes a scan for an element that may be absent. Most are found near the start.
// So if the whole collection exceeds the entry's budget or the read's room, the command gives up
// early, since its next try must begin again.
func (c *Collection) BeginSearch() {
	s, whole := c.Stage, c.Bytes+c.Len*RowOverhead
	if s.allowed.limits() && whole > int64(s.allowed) {
		s.allowed = min(s.allowed, SmallRoom)
	}
	if s.Version >= version.ShortSearches && whole > entryRead {
		s.most.read = min(s.most.read, freeShare(s.command())+searchRead)
	}
	s.uncheckedTo = 0
}

// cost returns what the command has used so far.
func (s *Stage) cost() allowance {
	return allowance{s.scanned + s.lookedUp*lookupCost, s.written + s.staged*writeCost}
}

// checkAllowance ends a command as soon as it has passed its allowance.
func (s *Stage) checkAllowance() {
	if used := s.cost(); s.most != (allowance{}) && (used.read > s.most.read || used.write > s.most.write) && !s.Failed() {
		s.err, s.deferred = textDeferred, true
	}
}
