package raftnet

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/wire"
)

// A Raft message is {version, rpcKind, length of the body, body}. An answer has
// the kind of its request, or is a refusal.
const (
	rpcVersion  = 1
	rpcHeadSize = 6
)

type rpcKind byte

const (
	rpcAppend rpcKind = iota + 1
	rpcVote
	rpcPreVote
	rpcTimeoutNow
	rpcSnapshot // the answer to rpcStream
	rpcRefusal  // why there is no answer, as text
	rpcStream   // the data of a snapshot follows the message
	rpcProbe    // padding, which is returned
)

var errRefused = errors.New("the peer refuses")

const (
	// maxRequest bounds what is read of a request: an append as trim leaves it,
	// or one entry, and what surrounds the data.
	maxRequest = max(MaxAppendBytes, MaxEntryBytes) + 64<<10
	// maxAnswer bounds an answer, maxRefusal the text of one.
	maxAnswer  = largeProbe
	maxRefusal = 512
)

// endMessage completes the message that begins at start and is followed by so
// many bytes of data that belong to it.
func endMessage(b []byte, start int, kind rpcKind, data int) []byte {
	b[start], b[start+1] = rpcVersion, byte(kind)
	binary.BigEndian.PutUint32(b[start+2:], uint32(len(b)-start-rpcHeadSize+data))
	return b
}

// peekHead reads the head of a message, which stays in in, and refuses what is
// longer than limit.
func peekHead(in *bufio.Reader, limit int) (rpcKind, int, error) {
	head, err := in.Peek(rpcHeadSize)
	if err != nil {
		return 0, 0, err
	}
	r := wire.NewReader(head)
	r.Version(rpcVersion, "a raft message")
	kind, size := rpcKind(r.Byte()), int(r.Uint32())
	if size > limit {
		r.Fail("a raft message of %d bytes, at most %d", size, limit)
	}
	return kind, size, r.Close()
}

// appendRequest appends the message of q, without the data of its entries: that
// follows, one after the other, and need not be copied.
func appendRequest(b []byte, q raft.WithRPCHeader) []byte {
	start, data := len(b), 0
	b = appendSender(append(b, make([]byte, rpcHeadSize)...), q.GetRPCHeader())
	var kind rpcKind
	switch q := q.(type) {
	case *raft.AppendEntriesRequest:
		kind = rpcAppend
		b = wire.AppendUvarints(b, q.Term, q.PrevLogEntry, q.PrevLogTerm, q.LeaderCommitIndex, uint64(len(q.Entries)))
		for _, l := range q.Entries {
			b = appendEntryHead(b, l)
			data += len(l.Data)
		}
	case *raft.RequestVoteRequest:
		kind = rpcVote
		b = wire.AppendBool(wire.AppendUvarints(b, q.Term, q.LastLogIndex, q.LastLogTerm), q.LeadershipTransfer)
	case *raft.RequestPreVoteRequest:
		kind = rpcPreVote
		b = wire.AppendUvarints(b, q.Term, q.LastLogIndex, q.LastLogTerm)
	case *raft.TimeoutNowRequest:
		kind = rpcTimeoutNow
	case *raft.InstallSnapshotRequest:
		kind = rpcStream
		b = appendSnapshot(b, q)
	case *probe:
		kind = rpcProbe
		b = append(b, make([]byte, q.size)...)
	default:
		panic(fmt.Sprintf("consensus: no raft request: %T", q))
	}
	return endMessage(b, start, kind, data)
}

func appendSnapshot(b []byte, q *raft.InstallSnapshotRequest) []byte {
	b = wire.AppendUvarints(b, uint64(q.SnapshotVersion), q.Term, q.LastLogIndex, q.LastLogTerm, q.ConfigurationIndex, uint64(q.Size))
	return wire.AppendBytes(b, q.Configuration)
}

// decodeRequest returns what appendRequest was given. It aliases body.
//
// Leader, Candidate and Peers are not sent: the library fills them for servers
// that do not know RPCHeader.Addr or configurations.
func decodeRequest(kind rpcKind, body []byte) (raft.WithRPCHeader, error) {
	r := wire.NewReader(body)
	var q raft.WithRPCHeader
	switch kind {
	case rpcAppend:
		a := &raft.AppendEntriesRequest{RPCHeader: readSender(r), Term: r.Uvarint(),
			PrevLogEntry: r.Uvarint(), PrevLogTerm: r.Uvarint(), LeaderCommitIndex: r.Uvarint()}
		limit := MaxAppendEntries
		if a.Term == noTerm {
			limit = maxIntroduction
		}
		a.Entries = readEntries(r, limit)
		q = a
	case rpcVote:
		q = &raft.RequestVoteRequest{RPCHeader: readSender(r), Term: r.Uvarint(),
			LastLogIndex: r.Uvarint(), LastLogTerm: r.Uvarint(), LeadershipTransfer: r.Bool()}
	case rpcPreVote:
		q = &raft.RequestPreVoteRequest{RPCHeader: readSender(r), Term: r.Uvarint(),
			LastLogIndex: r.Uvarint(), LastLogTerm: r.Uvarint()}
	case rpcTimeoutNow:
		q = &raft.TimeoutNowRequest{RPCHeader: readSender(r)}
	case rpcStream:
		s := &raft.InstallSnapshotRequest{RPCHeader: readSender(r), SnapshotVersion: raft.SnapshotVersion(r.Uvarint()), Term: r.Uvarint(),
			LastLogIndex: r.Uvarint(), LastLogTerm: r.Uvarint(), ConfigurationIndex: r.Uvarint(), Size: int64(r.Uvarint()), Configuration: r.Bytes()}
		if s.Size < 0 {
			r.Fail("a snapshot of more than %d bytes", math.MaxInt64)
		}
		q = s
	case rpcProbe:
		q = &probe{readSender(r), len(r.Rest())}
	default:
		r.Fail("unknown kind %d of a raft request", kind)
	}
	return q, r.Close()
}

// appendSender appends who sends: its server id is its address too.
func appendSender(b []byte, h raft.RPCHeader) []byte {
	return wire.AppendBytes(append(b, byte(h.ProtocolVersion)), h.ID)
}

func readSender(r *wire.Reader) raft.RPCHeader {
	h := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersion(r.Byte()), ID: r.Bytes()}
	if len(h.ID) == 0 {
		r.Fail("a raft request without a sender")
	}
	h.Addr = h.ID
	return h
}

// appendEntryHead appends all of l but its data.
func appendEntryHead(b []byte, l *raft.Log) []byte {
	b = append(wire.AppendUvarints(b, l.Index, l.Term), byte(l.Type))
	var at int64
	if !l.AppendedAt.IsZero() {
		at = l.AppendedAt.UnixNano()
	}
	b = binary.AppendVarint(b, at)
	b = wire.AppendBytes(b, l.Extensions)
	return binary.AppendUvarint(b, uint64(len(l.Data)))
}

// readEntries reads the heads of the entries, then their data. The entries of a
// call are one piece of memory, and so is their data: the log keeps the newest
// ones in its cache, where they came together and go together.
func readEntries(r *wire.Reader, limit int) []*raft.Log {
	n := r.Count(6)
	if n > limit {
		r.Fail("an append of %d entries, at most %d", n, limit)
	}
	if n == 0 || r.Err() != nil {
		return nil
	}
	logs, entries := make([]raft.Log, n), make([]*raft.Log, n)
	sizes := make([]uint64, 0, MaxAppendEntries)
	for i := range logs {
		l := &logs[i]
		l.Index, l.Term, l.Type = r.Uvarint(), r.Uvarint(), raft.LogType(r.Byte())
		if at := r.Varint(); at != 0 {
			l.AppendedAt = time.Unix(0, at).UTC()
		}
		if ext := r.Bytes(); len(ext) > 0 {
			l.Extensions = ext
		}
		sizes = append(sizes, r.Uvarint())
		entries[i] = l
	}
	for i := range logs {
		if sizes[i] > uint64(r.Len()) {
			r.Fail("an entry of %d bytes in %d", sizes[i], r.Len())
		}
		logs[i].Data = r.Take(int(sizes[i]))
	}
	return entries
}

// appendAnswer appends the message of a. Its header is left out: the library
// looks at it in requests only.
func appendAnswer(b []byte, a raft.RPCResponse) []byte {
	start := len(b)
	b = append(b, make([]byte, rpcHeadSize)...)
	if a.Error != nil {
		text := a.Error.Error()
		return endMessage(append(b, text[:min(len(text), maxRefusal)]...), start, rpcRefusal, 0)
	}
	var kind rpcKind
	switch a := a.Response.(type) {
	case *raft.AppendEntriesResponse:
		kind = rpcAppend
		b = wire.AppendUvarints(b, a.Term, a.LastLog)
		b = wire.AppendBool(wire.AppendBool(b, a.Success), a.NoRetryBackoff)
	case *raft.RequestVoteResponse:
		kind = rpcVote
		b = wire.AppendBool(wire.AppendUvarints(b, a.Term), a.Granted)
	case *raft.RequestPreVoteResponse:
		kind = rpcPreVote
		b = wire.AppendBool(wire.AppendUvarints(b, a.Term), a.Granted)
	case *raft.TimeoutNowResponse:
		kind = rpcTimeoutNow
	case *raft.InstallSnapshotResponse:
		kind = rpcSnapshot
		b = wire.AppendBool(wire.AppendUvarints(b, a.Term), a.Success)
	case *probe:
		kind = rpcProbe
		b = append(b, make([]byte, a.size)...)
	default:
		panic(fmt.Sprintf("consensus: no raft answer: %T", a))
	}
	return endMessage(b, start, kind, 0)
}

// decodeAnswer fills a, which says what was asked for. Nothing aliases body.
func decodeAnswer(kind rpcKind, body []byte, a any) error {
	if kind == rpcRefusal {
		return fmt.Errorf("%w: %s", errRefused, body)
	}
	r := wire.NewReader(body)
	var want rpcKind
	switch a := a.(type) {
	case *raft.AppendEntriesResponse:
		want = rpcAppend
		*a = raft.AppendEntriesResponse{Term: r.Uvarint(), LastLog: r.Uvarint(), Success: r.Bool(), NoRetryBackoff: r.Bool()}
	case *raft.RequestVoteResponse:
		want = rpcVote
		*a = raft.RequestVoteResponse{Term: r.Uvarint(), Granted: r.Bool()}
	case *raft.RequestPreVoteResponse:
		want = rpcPreVote
		*a = raft.RequestPreVoteResponse{Term: r.Uvarint(), Granted: r.Bool()}
	case *raft.TimeoutNowResponse:
		want = rpcTimeoutNow
	case *raft.InstallSnapshotResponse:
		want = rpcSnapshot
		*a = raft.InstallSnapshotResponse{Term: r.Uvarint(), Success: r.Bool()}
	case *probe:
		want = rpcProbe
		a.size = len(r.Rest())
	}
	if kind != want {
		return fmt.Errorf("%w: an answer of kind %d to a raft request of kind %d", wire.ErrMalformed, kind, want)
	}
	return r.Close()
}
