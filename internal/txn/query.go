package txn

import (
	"encoding/binary"
	"math"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/logtime"
	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// QueryKind is what a query asks of a group.
type QueryKind uint8

const (
	Load     QueryKind = iota // the State of each key
	Scan                      // elements of one collection, if its Op holds; any replica can answer
	Validate                  // whether the Ops hold, and their keys are unchanged Since
	Release                   // end the Owner's reservations
	Renew                     // give them a new Lease; since cluster version 5
	LogTime                   // only the clocks, with Queue once the keys are free; since cluster version 6
	// AwaitPatterns asks for the clocks once nothing is in the way of a PatternHold with its Ops.
	// With Drain, those who have reserved matching keys go first. It needs cluster version 9.
	AwaitPatterns
	// ConfirmPatterns asks whether the Owner still holds its Ops in all Shards. It needs cluster version 9.
	ConfirmPatterns
)

const (
	// MaxLease bounds a reservation, in ms.
	MaxLease = 5000
	// maxRecords bounds Answer.Records.
	maxRecords = math.MaxInt32
	// withPriority is a bit in the encoding of Query.Kind, since cluster version 5.
	withPriority = 0x40
	// withoutRows is another, since cluster version 6.
	withoutRows = 0x20
	// withoutTouch is a third, since cluster version 7.
	withoutTouch = 0x10
)

// Query is an unlogged message to a group's leader. It has at least one Op.
type Query struct {
	Kind         QueryKind
	Ops          []Op
	Linearizable bool // otherwise the answer may be stale
	Owner        Owner

	// For Load.
	Full      bool // large values too; for Validate, that followers have told the states
	Exclusive bool // the keys may be written, so shared locks and reservations count too
	Lease     int  // if set, reserve the keys for so many ms and wait for their locks to end; readers share both
	Queue     bool // also wait for earlier reservations; without a Lease, wait for the locks only
	Drain     bool // also wait for writes that were admitted before
	NoRows    bool // not even small collections come with their rows
	NoTouch   bool // a cache does not count it as a use of the keys

	// Priority, if set, is the Plan.Began of a long transaction. It takes the reservations of
	// those that have none or a later one.
	Priority int64

	Range kv.Range // for Scan; its Hint limits the rows
	Since Position // for Validate

	Shards []shard.ID // of a query OnPatterns; at least one

	Retry bool // the Cluster repeats it until it is served; not encoded
	Local bool // a replica on the coordinator's node may answer this Load; not encoded

	// Group, if set, is asked whichever group serves the keys, since reservations do not move
	// with a shard. It is not encoded.
	Group shard.GID

	// InPlace is NoRows for a replica on the coordinator's node, where a Scan is cheap. It is not encoded.
	InPlace bool

	// Committed, which a leader sets, tells the transactions that it knows to have committed.
	Committed func(ID) bool
}

// ReadsThrough says whether the query takes an intent as applied. A follower's state may be
// older than the intent, so that its validation must meet the lock or the Apply.
func (q *Query) ReadsThrough(rec *Record) bool {
	return q.Committed != nil && rec.Readable() && (q.Kind != Validate || !q.Full) && q.Committed(rec.ID)
}

// OnPatterns says whether the names of the query's Ops are patterns.
func (q *Query) OnPatterns() bool { return q.Kind == AwaitPatterns || q.Kind == ConfirmPatterns }

// Route returns the shard whose group answers the query.
func (q *Query) Route(m shard.Map) shard.ID {
	if q.OnPatterns() {
		return q.Shards[0]
	}
	return q.Ops[0].Shard(m)
}

// Waits says whether the answer may take long, so that the query must travel alone.
func (q *Query) Waits() bool { return q.Kind == Load && q.Lease > 0 || q.Queue }

// shares says whether the query's reservations leave room for other readers.
func (q *Query) shares() bool { return q.Kind == Load && !q.Exclusive }

// State is a key as a group holds it.
type State struct {
	Exists      bool
	Value       kv.Value
	Partial     bool         // Value.Data was left out
	Elements    []kv.Element // all of a small collection, or none
	Token       Token
	TokenExpiry int64
}

// Answer answers a Query.
type Answer struct {
	// If Code, a machine.Code, is set, the group does not serve Shard, and Ask may.
	Code  uint8
	Shard shard.ID
	Ask   shard.GID

	Verdict  Verdict
	Clock    int64          // the log time, which decides whether a key exists
	Now      int64          // the leader's running clock, from which a new expiry counts
	Wall     int64          // the asking node's clock when the answer came, or 0; it is not encoded
	Offset   logtime.Offset // of Clock and Now from the hosts' clocks; zero below cluster version 9
	Here     bool           // a replica on the asking node has answered; it is not encoded
	Position Position
	States   []State      // of Load; from cluster version 4 on, possibly only of its first keys
	Elements []kv.Element // of Scan
	More     bool         // the range has further elements
	Records  int          // with Behind, a number that changes while the holder makes progress
}

// Size returns the bytes that Append adds, or some more.
func (q *Query) Size() int {
	return 80 + 2*len(q.Shards) + sizeOf(q.Ops) + len(q.Range.From) + len(q.Range.To)
}

// Append appends the encoding of q.
func (q *Query) Append(b []byte) []byte {
	kind := byte(q.Kind)
	if q.NoRows {
		kind |= withoutRows
	}
	if q.NoTouch {
		kind |= withoutTouch
	}
	if q.Priority == 0 {
		b = append(b, kind)
	} else {
		b = binary.AppendVarint(append(b, kind|withPriority), q.Priority)
	}
	if q.OnPatterns() {
		b = appendShards(b, q.Shards)
	}
	b = appendOps(b, q.Ops)
	for _, flag := range q.flags() {
		b = wire.AppendBool(b, *flag)
	}
	b = wire.AppendUvarints(b, q.Owner.Origin, q.Owner.Num, uint64(q.Lease), q.Since.Replica, q.Since.Writes, uint64(q.Range.Hint))
	return wire.AppendBytes(wire.AppendBytes(b, q.Range.From), q.Range.To)
}

func (q *Query) flags() [6]*bool {
	return [...]*bool{&q.Linearizable, &q.Full, &q.Exclusive, &q.Queue, &q.Drain, &q.Range.Reverse}
}

// ReadQuery reads what Append wrote.
func ReadQuery(r *wire.Reader) Query {
	kind := r.Byte()
	q := Query{Kind: QueryKind(kind &^ (withPriority | withoutRows | withoutTouch)), NoRows: kind&withoutRows != 0, NoTouch: kind&withoutTouch != 0}
	if q.Kind > ConfirmPatterns {
		r.Fail("query of kind %d", kind)
	}
	if kind&withPriority != 0 {
		q.Priority = r.Varint()
	}
	if q.OnPatterns() {
		q.Shards = readShards(r)
	}
	if q.OnPatterns() && len(q.Shards) == 0 {
		r.Fail("query without shards")
	}
	q.Ops = readOps(r)
	if len(q.Ops) == 0 {
		r.Fail("query without keys")
	}
	for _, flag := range q.flags() {
		*flag = r.Bool()
	}
	q.Owner, q.Lease, q.Since = readOwner(r), r.Int(MaxLease), Position{r.Uvarint(), r.Uvarint()}
	q.Range.Hint, q.Range.From, q.Range.To = r.Int(math.MaxInt32), r.Bytes(), r.Bytes()
	return q
}

// ElementBytes returns the size of elements in an Answer.
func ElementBytes(elements ...kv.Element) (n int) {
	for _, e := range elements {
		n += len(e.Sub) + len(e.Value) + 8
	}
	return n
}

// Size returns the bytes that Append adds, or some more.
func (a *Answer) Size() int {
	n := 80 + ElementBytes(a.Elements...)
	for i := range a.States {
		n += 48 + a.States[i].Value.Size() + ElementBytes(a.States[i].Elements...)
	}
	return n
}

// withOffset is a bit in the encoding of Answer.More.
const withOffset = 2

// Append appends the encoding of a.
func (a *Answer) Append(b []byte) []byte {
	b = wire.AppendUvarints(append(b, a.Code), uint64(a.Shard), uint64(a.Ask), uint64(a.Verdict),
		uint64(a.Clock), uint64(a.Now), a.Position.Replica, a.Position.Writes, uint64(len(a.States)))
	var value []byte
	for _, s := range a.States {
		value = s.Value.Append(value[:0])
		b = appendElements(wire.AppendBool(wire.AppendBool(wire.AppendBytes(b, value), s.Exists), s.Partial), s.Elements)
		b = binary.AppendVarint(s.Token.Append(b), s.TokenExpiry)
	}
	b = wire.AppendBool(appendElements(b, a.Elements), a.More)
	if a.Offset.Num != 0 {
		b[len(b)-1] |= withOffset
		b = a.Offset.Append(b)
	}
	if a.Verdict == Behind {
		b = binary.AppendUvarint(b, uint64(a.Records))
	}
	return b
}

// ReadAnswer reads what Append wrote. The result aliases the input.
func ReadAnswer(r *wire.Reader) Answer {
	a := Answer{
		Code: r.Byte(), Shard: shard.ReadID(r), Ask: shard.ReadGID(r), Verdict: Verdict(r.Int(int(verdicts - 1))),
		Clock: int64(r.Uvarint()), Now: int64(r.Uvarint()), Position: Position{r.Uvarint(), r.Uvarint()},
	}
	a.States = make([]State, r.Count(10))
	for i := range a.States {
		value, err := kv.ReadValue(r.Bytes())
		if err != nil {
			r.Fail("state of a key: %v", err)
		}
		a.States[i] = State{r.Bool(), value, r.Bool(), readElements(r), ReadToken(r), r.Varint()}
	}
	a.Elements = readElements(r)
	flags := r.Int(withOffset | 1)
	a.More = flags&1 != 0
	if flags&withOffset != 0 {
		a.Offset = logtime.ReadOffset(r)
	}
	if a.Verdict == Behind {
		a.Records = r.Int(maxRecords)
	}
	return a
}

func appendElements(b []byte, elements []kv.Element) []byte {
	b = binary.AppendUvarint(b, uint64(len(elements)))
	for _, e := range elements {
		b = wire.AppendBytes(wire.AppendBytes(b, e.Sub), e.Value)
	}
	return b
}

func readElements(r *wire.Reader) (elements []kv.Element) {
	n := r.Count(3)
	elements = slices.Grow(elements, n)
	for range n {
		elements = append(elements, kv.Element{Sub: r.Bytes(), Value: r.Bytes()})
	}
	return elements
}
