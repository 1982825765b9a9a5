package txn

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// ID names an attempt in the log. It is a place in a lane, so the shards' dedup
// tables execute each of its steps at most once.
type ID struct {
	Lane shard.Lane
	Seq  uint64
}

// IDLen is the size of an encoded ID.
const IDLen = 20

func (id ID) String() string { return fmt.Sprintf("%016x-%d-%d", id.Lane.Origin, id.Lane.Num, id.Seq) }

// Compare orders IDs.
func (id ID) Compare(o ID) int { return cmp.Or(id.Lane.Compare(o.Lane), cmp.Compare(id.Seq, o.Seq)) }

// Append appends the encoding of id.
func (id ID) Append(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, id.Lane.Origin), id.Lane.Num)
	return binary.BigEndian.AppendUint64(b, id.Seq)
}

// ReadID reads what Append wrote.
func ReadID(r *wire.Reader) ID {
	return ID{shard.Lane{Origin: r.Uint64(), Num: r.Uint32()}, r.Uint64()}
}

// StepKind is what a step asks of a shard. Its numbers are stored.
type StepKind uint8

const (
	Prepare  StepKind = iota // participant: validate, lock, and store the writes as an intent
	Commit                   // home: validate, write, and record the decision
	Decide                   // home: abort unless committed, and tell which
	Apply                    // participant: write the intent and unlock
	Rollback                 // participant: discard the intent and unlock
	Forget                   // home: drop the decision
)

// preparePart stands for Prepare in the encoding of a Step with a Part, since cluster version 3.
const preparePart = Forget + 1

// prepareLinked stands for Prepare in the encoding of a Step with a Link, since cluster version 4.
const prepareLinked = preparePart + 1

// Recall asks a shard for a Receipt, and takes its place if it is free. It needs cluster version 5.
const Recall = prepareLinked + 1

// commitWithReceipts stands for Commit in the encoding of a Step with Receipts, since cluster version 5.
const commitWithReceipts = Recall + 1

// wideStep precedes the encoding of a Wide step, since cluster version 6.
const wideStep = commitWithReceipts + 1

// Link tells a shard whether it has all parts of a transaction. Its numbers are stored.
type Link uint8

const (
	Unlinked  Link = iota // no part, or one from before cluster version 4
	Continued             // further writes to the shard follow
	Complete              // only empty parts may follow
	Hold                  // the part belongs to no commit, and stops time for its keys; since cluster version 5
	// PatternHold is a Hold on all keys that match its ops, whose names are patterns. It may be
	// wide, and a shard need not have the parts before it. It needs cluster version 9.
	PatternHold
)

// Step is a logged message to one shard.
type Step struct {
	Kind  StepKind
	ID    ID
	Shard shard.ID
	// Covered, if set, makes a Prepare, an Apply or a Rollback one for several shards of a group.
	// They ascend, and include Shard.
	Covered []shard.ID

	// The rest is for Prepare and Commit, but a Recall has the Stamp of its Receipt.
	Stamp        int64 // a log time that the shard had reached before any Prepare was sent
	Owner        Owner // whose reservations do not refuse the step
	Grows        bool  // a short disk refuses it
	Home         shard.ID
	Participants []shard.ID // of a Commit
	Ops          []Op       // those of a Commit may be in any shards of the group
	Part         int        // from 1, if the Prepare is one of several for its shard; see parts.go
	Link         Link       // of a part
	Receipts     []Receipt  // of a Commit
	Execution    *Execution // optional; Append leaves its commands to the batch that carries the step

	NoRetry     bool     // any definite refusal by a group ends the step; not encoded
	intentFills kv.DBSet // the Fills of the Prepare that it resolves, if its sender knows them; not encoded
}

// Fills returns the databases to which the step may add data.
func (s *Step) Fills() kv.DBSet {
	dbs := s.intentFills
	for i := range s.Ops {
		if op := &s.Ops[i]; op.Write != nil && !op.Write.Delete {
			dbs.Add(op.Key.DB)
		}
	}
	for _, cmd := range s.Commands() {
		if db, ok := cmd.Fills(); ok {
			dbs.Add(db)
		}
	}
	return dbs
}

// Commands returns the commands that the step carries.
func (s *Step) Commands() []kv.Command {
	if s.Execution == nil {
		return nil
	}
	return s.Execution.Commands
}

// Wide says whether the step is for several shards.
func (s *Step) Wide() bool { return len(s.Covered) > 0 }

// Covers says whether the step is for a shard.
func (s *Step) Covers(id shard.ID) bool {
	if !s.Wide() {
		return id == s.Shard
	}
	_, found := slices.BinarySearch(s.Covered, id)
	return found
}

// Shards returns the shards that the step Covers.
func (s *Step) Shards() []shard.ID {
	if s.Wide() {
		return s.Covered
	}
	return []shard.ID{s.Shard}
}

// cover sets the shards of a Prepare.
func (s *Step) cover(ascending []shard.ID) {
	s.Covered = nil
	if len(ascending) > 1 {
		s.Covered = ascending
	}
}

// join adds the Prepare of a higher shard.
func (s *Step) join(other *Step) {
	s.cover(append(s.Shards(), other.Shard))
	s.Ops = append(s.Ops, other.Ops...)
	s.Grows = s.Grows || other.Grows
}

// Place returns where the dedup table records the step. Parts have a lane of their own, since
// their shard may also be the home.
func (s *Step) Place() ID {
	if s.Part == 0 {
		return s.ID
	}
	return ID{shard.Lane{Origin: s.ID.Lane.Origin, Num: s.ID.Lane.Num | 1<<31}, s.ID.Seq<<16 | uint64(s.Part)}
}

// Version returns the cluster version that the step needs, apart from its commands.
func (s *Step) Version() version.Cluster {
	switch {
	case s.Link == PatternHold:
		return version.CheckedWalks
	case s.Wide():
		return version.SpanningBatches
	case s.Link == Hold:
		return version.Holds
	case s.Kind == Recall || len(s.Receipts) > 0:
		return version.Forwarding
	case s.Link != Unlinked:
		return version.LinkedParts
	case s.Part > 0:
		return version.TransactionParts
	}
	return version.Transactions
}

// Validates says whether the step starts work, as opposed to finishing some.
func (s *Step) Validates() bool { return s.Kind == Prepare || s.Kind == Commit }

// Size returns the bytes that Append adds, or some more.
func (s *Step) Size() int {
	size := 72 + 2*(len(s.Participants)+len(s.Covered)) + sizeOf(s.Ops)
	for i := range s.Receipts {
		size += 40 + len(s.Receipts[i].Reply)
	}
	return size
}

// ElementWrites returns how many element rows the step's ops put or delete.
func (s *Step) ElementWrites() (n int) {
	for i := range s.Ops {
		if w := s.Ops[i].Write; w != nil {
			n += len(w.Elements)
		}
	}
	return n
}

// Append appends the encoding of s.
func (s *Step) Append(b []byte) []byte {
	if s.Wide() {
		b = appendShards(append(b, byte(wideStep)), s.Covered)
	}
	switch {
	case len(s.Receipts) > 0:
		b = binary.AppendUvarint(append(b, byte(commitWithReceipts)), uint64(len(s.Receipts)))
		for i := range s.Receipts {
			b = s.Receipts[i].Append(b)
		}
	case s.Part == 0:
		b = append(b, byte(s.Kind))
	case s.Link == Unlinked:
		b = binary.AppendUvarint(append(b, byte(preparePart)), uint64(s.Part-1))
	default:
		b = binary.AppendUvarint(append(b, byte(prepareLinked), byte(s.Link)), uint64(s.Part-1))
	}
	b = binary.AppendUvarint(s.ID.Append(b), uint64(s.Shard))
	if s.Kind == Recall {
		return binary.AppendVarint(b, s.Stamp)
	}
	if !s.Validates() {
		return b
	}
	b = wire.AppendBool(binary.AppendVarint(b, s.Stamp), s.Grows)
	b = wire.AppendUvarints(b, s.Owner.Origin, s.Owner.Num, uint64(s.Home))
	return appendOps(appendShards(b, s.Participants), s.Ops)
}

func appendShards(b []byte, shards []shard.ID) []byte {
	b = binary.AppendUvarint(b, uint64(len(shards)))
	for _, s := range shards {
		b = binary.AppendUvarint(b, uint64(s))
	}
	return b
}

func readShards(r *wire.Reader) (shards []shard.ID) {
	n := r.Count(1)
	shards = slices.Grow(shards, n)
	for range n {
		shards = append(shards, shard.ReadID(r))
	}
	return shards
}

// ReadStep reads what Append wrote. Its writes alias the input.
func ReadStep(r *wire.Reader) Step {
	s := Step{Kind: StepKind(r.Int(int(wideStep)))}
	if s.Kind == wideStep {
		s.Covered = readShards(r)
		s.Kind = StepKind(r.Int(int(prepareLinked)))
		if !slices.Contains([]StepKind{Prepare, Apply, Rollback, prepareLinked}, s.Kind) || !s.Wide() {
			r.Fail("step of kind %d for %d shards", s.Kind, len(s.Covered))
		}
	}
	if s.Kind == prepareLinked {
		s.Link = Link(r.Int(int(PatternHold)))
		if s.Wide() && s.Link != PatternHold {
			r.Fail("part with link %d for %d shards", s.Link, len(s.Covered))
		}
	}
	if s.Kind == commitWithReceipts {
		s.Kind = Commit
		for range r.Count(IDLen) {
			s.Receipts = append(s.Receipts, ReadReceipt(r))
		}
		if len(s.Receipts) == 0 {
			r.Fail("commit with an empty list of receipts")
		}
	}
	if s.Kind == preparePart || s.Kind == prepareLinked {
		s.Kind, s.Part = Prepare, 1+r.Int(math.MaxUint16-1)
	}
	s.ID, s.Shard = ReadID(r), shard.ReadID(r)
	if s.Kind == Recall {
		s.Stamp = r.Varint()
	}
	if !s.Validates() {
		return s
	}
	s.Stamp, s.Grows, s.Owner, s.Home = r.Varint(), r.Bool(), readOwner(r), shard.ReadID(r)
	s.Participants = readShards(r)
	s.Ops = readOps(r)
	return s
}
