package wave

import (
	"math"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// Request accompanies the reads of one call, from cluster version 7 on.
type Request struct {
	SenderConfirms bool        // the leader may answer before a majority has confirmed its term
	TermsOf        []shard.GID // other groups, whose replicas on that node are asked for their terms
	Since          []Mark      // for each of the first reads; zero if it is no part of a SpanningRead
}

// SetMark gives a mark to a read that follows all others with one.
func (q *Request) SetMark(read int, since Mark) {
	for len(q.Since) < read {
		q.Since = append(q.Since, Mark{})
	}
	q.Since = append(q.Since, since)
}

// MarkOf returns the mark of a read, and whether it has one.
func (q *Request) MarkOf(read int) (Mark, bool) {
	if read >= len(q.Since) {
		return Mark{}, false
	}
	return q.Since[read], q.Since[read] != Mark{}
}

// Answer accompanies the replies to a Request.
type Answer struct {
	Mark      Mark
	Quorum    Quorum
	Witnesses []Witness // one for each of TermsOf
	Lookups   []Lookups // one for each of Since
	Micros    int64     // how long the leader took
}

// Confirms says whether a majority has confirmed the term of an earlier answer for this one.
func (a *Answer) Confirms(earlier *Answer) bool {
	return a.Quorum.Reached() && a.Quorum.Term == earlier.Quorum.Term && a.Mark.Replica == earlier.Mark.Replica
}

// Lookups are the hits and misses of a read with a mark. Its sender counts them, since only it knows
// whether the read is repeated.
type Lookups struct{ Hits, Misses int64 }

// Append encodes q.
func (q *Request) Append(b []byte) []byte {
	b = wire.AppendBool(b, q.SenderConfirms)
	b = wire.AppendUvarints(b, uint64(len(q.TermsOf)))
	for _, gid := range q.TermsOf {
		b = wire.AppendUvarints(b, uint64(gid))
	}
	b = wire.AppendUvarints(b, uint64(len(q.Since)))
	for _, mark := range q.Since {
		b = wire.AppendUvarints(b, mark.Replica, mark.Writes)
	}
	return b
}

// ReadRequest decodes a Request.
func ReadRequest(r *wire.Reader) Request {
	return Request{SenderConfirms: r.Bool(), TermsOf: readList(r, shard.ReadGID), Since: readList(r, readMark)}
}

// Append encodes a.
func (a *Answer) Append(b []byte) []byte {
	b = wire.AppendUvarints(b, a.Mark.Replica, a.Mark.Writes, uint64(a.Micros), a.Quorum.Term, uint64(a.Quorum.Missing))
	if !a.Quorum.Reached() {
		b = wire.AppendStrings(b, a.Quorum.Voters)
	}
	b = wire.AppendUvarints(b, uint64(len(a.Witnesses)))
	for _, w := range a.Witnesses {
		b = wire.AppendUvarints(wire.AppendString(b, w.Server), w.Term)
	}
	b = wire.AppendUvarints(b, uint64(len(a.Lookups)))
	for _, l := range a.Lookups {
		b = wire.AppendUvarints(b, uint64(l.Hits), uint64(l.Misses))
	}
	return b
}

// ReadAnswer decodes the Answer to q.
func ReadAnswer(r *wire.Reader, q *Request) Answer {
	a := Answer{Mark: readMark(r), Micros: readCount(r)}
	a.Quorum = Quorum{Term: r.Uvarint(), Missing: r.Int(maxList)}
	if !a.Quorum.Reached() {
		a.Quorum.Voters = r.Strings()
	}
	a.Witnesses = readList(r, func(r *wire.Reader) Witness { return Witness{r.String(), r.Uvarint()} })
	a.Lookups = readList(r, func(r *wire.Reader) Lookups { return Lookups{readCount(r), readCount(r)} })
	if len(a.Witnesses) != len(q.TermsOf) || len(a.Lookups) != len(q.Since) {
		r.Fail("%d witnesses and %d lookups do not match the request", len(a.Witnesses), len(a.Lookups))
	}
	return a
}

// maxList is as many items as a call can have reads.
const maxList = 4096

func readList[T any](r *wire.Reader, read func(*wire.Reader) T) []T {
	list := make([]T, r.Int(maxList))
	for i := range list {
		list[i] = read(r)
	}
	return list
}

func readMark(r *wire.Reader) Mark { return Mark{Replica: r.Uvarint(), Writes: r.Uvarint()} }

func readCount(r *wire.Reader) int64 { return int64(r.Int(math.MaxInt)) }
