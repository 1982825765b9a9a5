package raftnet

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"shardkv/internal/consensus/history"
	"shardkv/internal/wire"
)

var sender = raft.RPCHeader{ProtocolVersion: 3, ID: []byte("a.1"), Addr: []byte("a.1")}

// everyRequest has one request of each kind, with all that is sent of it.
func everyRequest() []raft.WithRPCHeader {
	return []raft.WithRPCHeader{
		&raft.AppendEntriesRequest{RPCHeader: sender, Term: 7},
		&raft.AppendEntriesRequest{RPCHeader: sender, Term: 7, PrevLogEntry: 1 << 40, PrevLogTerm: 6, LeaderCommitIndex: 5, Entries: []*raft.Log{
			{Index: 1<<40 + 1, Term: 7, Type: raft.LogNoop, Data: []byte{}},
			{Index: 1<<40 + 2, Term: 7, Data: []byte("x"), Extensions: []byte("e"), AppendedAt: time.Unix(1, 2).UTC()}}},
		&raft.RequestVoteRequest{RPCHeader: sender, Term: 7, LastLogIndex: 9, LastLogTerm: 6, LeadershipTransfer: true},
		&raft.RequestPreVoteRequest{RPCHeader: sender, Term: 7, LastLogIndex: 9, LastLogTerm: 6},
		&raft.TimeoutNowRequest{RPCHeader: sender},
		&raft.InstallSnapshotRequest{RPCHeader: sender, SnapshotVersion: 1, Term: 7, LastLogIndex: 9, LastLogTerm: 6,
			Configuration: []byte("c"), ConfigurationIndex: 3, Size: 1 << 40},
	}
}

// sent is the message of q as it is on the wire.
func sent(t interface{ Fatal(...any) }, q raft.WithRPCHeader) []byte {
	var b bytes.Buffer
	c := peerConn{out: bufio.NewWriter(&b)}
	if err := c.send(q); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// If this fails, a follower gets another request than the leader made.
func TestRequestsArriveAsTheyAre(t *testing.T) {
	var all []byte
	for _, q := range everyRequest() {
		all = append(all, sent(t, q)...)
	}
	in := bufio.NewReader(iotest.OneByteReader(bytes.NewReader(all)))
	for _, q := range everyRequest() {
		if got, err := readRequest(in); err != nil || !reflect.DeepEqual(got, q) {
			t.Errorf("%+v became %+v, %v", q, got, err)
		}
	}
	if _, err := readRequest(in); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
	rapid.Check(t, func(t *rapid.T) {
		q := &raft.AppendEntriesRequest{RPCHeader: sender, Term: rapid.Uint64().Draw(t, "term")}
		for range rapid.IntRange(1, MaxAppendEntries).Draw(t, "entries") {
			q.Entries = append(q.Entries, &raft.Log{Index: rapid.Uint64().Draw(t, "index"), Term: rapid.Uint64().Draw(t, "of term"),
				Data: make([]byte, rapid.SampledFrom([]int{0, 1, 300, connBuffer - 40, connBuffer + 1}).Draw(t, "size"))})
		}
		if got, err := readRequest(bufio.NewReader(bytes.NewReader(sent(t, q)))); err != nil || !reflect.DeepEqual(got, q) {
			t.Fatalf("%+v became %+v, %v", q, got, err)
		}
	})
}

// If this fails, a leader takes a refusal for a yes, or the answer to one
// question for that to another.
func TestAnswersArriveAsTheyAre(t *testing.T) {
	answers := []any{
		&raft.AppendEntriesResponse{Term: 7, LastLog: 1 << 40, Success: true},
		&raft.AppendEntriesResponse{Term: 7, NoRetryBackoff: true},
		&raft.RequestVoteResponse{Term: 7, Granted: true},
		&raft.RequestPreVoteResponse{Term: 7, Granted: true},
		&raft.TimeoutNowResponse{},
		&raft.InstallSnapshotResponse{Term: 7, Success: true},
	}
	receive := func(r raft.RPCResponse, a any) error {
		c := peerConn{in: bufio.NewReaderSize(bytes.NewReader(appendAnswer(nil, r)), rpcHeadSize+maxAnswer)}
		return c.receive(a)
	}
	for i, a := range answers {
		for j, b := range answers {
			got := reflect.New(reflect.TypeOf(b).Elem()).Interface()
			err := receive(raft.RPCResponse{Response: a}, got)
			if same := reflect.TypeOf(a) == reflect.TypeOf(b); same != (err == nil) || same && !reflect.DeepEqual(got, a) {
				t.Errorf("answer %d to question %d: %+v, %v", i, j, got, err)
			}
		}
		if err := receive(raft.RPCResponse{Response: a, Error: errors.New(strings.Repeat("no", maxAnswer))}, a); err == nil || !strings.Contains(err.Error(), "nono") {
			t.Errorf("a refusal in place of answer %d: %v", i, err)
		}
	}
}

// If this fails, a peer of another version, or one gone mad, takes this server's
// memory or is answered as if nothing were wrong.
func TestRefusedRequests(t *testing.T) {
	append33 := &raft.AppendEntriesRequest{Term: 1, RPCHeader: sender}
	for range MaxAppendEntries + 1 {
		append33.Entries = append(append33.Entries, &raft.Log{})
	}
	for want, b := range map[string][]byte{
		"format version 2":       append([]byte{2}, sent(t, everyRequest()[0])[1:]...),
		"kind 99":                {rpcVersion, 99, 0, 0, 0, 0},
		"at most 5308416":        {rpcVersion, byte(rpcAppend), 0xff, 0, 0, 0},
		"an append of 33":        sent(t, append33),
		"an append of 514":       sent(t, introduction("a", history.History{Terms: make([]history.Term, history.MaxTerms+1)})),
		"without a sender":       sent(t, &raft.TimeoutNowRequest{}),
		"more than 922337203685": sent(t, &raft.InstallSnapshotRequest{RPCHeader: sender, Size: -1}),
	} {
		if _, err := readRequest(bufio.NewReader(bytes.NewReader(b))); !errors.Is(err, wire.ErrMalformed) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func FuzzRaftRequest(f *testing.F) {
	for _, q := range everyRequest() {
		f.Add(sent(f, q))
	}
	f.Add([]byte{rpcVersion, byte(rpcAppend), 0, 0, 0, 9, 3, 1, 'a', 1, 1, 1, 1, 0xff, 0x7f})
	f.Fuzz(func(t *testing.T, b []byte) {
		q, err := readRequest(bufio.NewReader(bytes.NewReader(b)))
		if err != nil {
			return
		}
		if again, err := readRequest(bufio.NewReader(bytes.NewReader(sent(t, q)))); err != nil || !reflect.DeepEqual(again, q) {
			t.Fatalf("%+v became %+v, %v", q, again, err)
		}
	})
}

func FuzzRaftAnswer(f *testing.F) {
	f.Add(appendAnswer(nil, raft.RPCResponse{Response: &raft.AppendEntriesResponse{Term: 7, LastLog: 9, Success: true}}))
	f.Add(appendAnswer(nil, raft.RPCResponse{Error: errors.New("no")}))
	f.Fuzz(func(t *testing.T, b []byte) {
		receive := func(b []byte) (a raft.AppendEntriesResponse, err error) {
			c := peerConn{in: bufio.NewReaderSize(bytes.NewReader(b), rpcHeadSize+maxAnswer)}
			err = c.receive(&a)
			return a, err
		}
		a, err := receive(b)
		if err != nil {
			return
		}
		if again, err := receive(appendAnswer(nil, raft.RPCResponse{Response: &a})); err != nil || !reflect.DeepEqual(again, a) {
			t.Fatalf("%+v became %+v, %v", a, again, err)
		}
	})
}

// If this fails, a follower whose disk is slow stands for election, though its
// leader is well.
func TestHeartbeatsPassWhatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := pairOfEndpoints(t)
		hung := make(chan error)
		go func() {
			hung <- leader.AppendEntries("b", "b", &raft.AppendEntriesRequest{RPCHeader: sender, Term: 1, PrevLogEntry: 1}, new(raft.AppendEntriesResponse))
		}()
		<-follower.Consumer() // and is never answered
		start, a := time.Now(), new(raft.AppendEntriesResponse)
		if err := leader.AppendEntries("b", "b", &raft.AppendEntriesRequest{RPCHeader: sender, Term: 1}, a); err != nil || !a.Success || time.Since(start) > 0 {
			t.Errorf("the heartbeat: %+v, %v after %v", a, err, time.Since(start))
		}
		if q := (<-follower.Consumer()).Command.(*raft.AppendEntriesRequest); q.PrevLogEntry != 0 {
			t.Errorf("the follower was not told of the heartbeat but of %+v", q)
		}
		if err := <-hung; err == nil || time.Since(start) != leader.Timeout {
			t.Errorf("the append ended after %v: %v", time.Since(start), err)
		}
	})
}

// If this fails, an append that was given up is answered later, in the place of
// the next one.
func TestLateAnswerIsNobodys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := pairOfEndpoints(t)
		call := func(index uint64) (a raft.AppendEntriesResponse, err error) {
			q := &raft.AppendEntriesRequest{RPCHeader: sender, Term: 1, PrevLogEntry: index}
			err = leader.AppendEntries("b", "b", q, &a)
			return a, err
		}
		go func() {
			late := <-follower.Consumer()
			next := <-follower.Consumer()
			late.Respond(&raft.AppendEntriesResponse{LastLog: 1, Success: true}, nil)
			pass(time.Second)
			next.Respond(&raft.AppendEntriesResponse{LastLog: 2}, nil)
		}()
		if a, err := call(1); err == nil {
			t.Errorf("answered in time: %+v", a)
		}
		if a, err := call(2); err != nil || a.LastLog != 2 || a.Success {
			t.Errorf("%+v, %v", a, err)
		}
	})
}

// If this fails, a server that takes no call for long, since its disk is full, keeps
// all that its peers have given up, megabytes each.
func TestGivenUpCallsAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := pairOfEndpoints(t)
		q := &raft.AppendEntriesRequest{RPCHeader: sender, Term: 1, PrevLogEntry: 1}
		for range 3 {
			if err := leader.AppendEntries("b", "b", q, new(raft.AppendEntriesResponse)); err == nil {
				t.Error("answered by nobody")
			}
		}
		synctest.Wait()
		select {
		case rpc := <-follower.Consumer():
			t.Errorf("it still has %+v", rpc.Command)
		default:
		}
	})
}

// If this fails, a leader that is stopped while it sends a snapshot keeps its
// follower's vote from a successor.
func TestSnapshotThatStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader, follower := pairOfEndpoints(t)
		data, more := io.Pipe()
		defer more.Close()
		received := make(chan io.Reader)
		follower.Receive = func(_ *raft.InstallSnapshotRequest, data io.Reader) (func(), error) {
			received <- data
			return func() {}, nil
		}
		go leader.sendSnapshot("b", &raft.InstallSnapshotRequest{RPCHeader: sender, Term: 1, Size: 100}, new(raft.InstallSnapshotResponse), data)
		go more.Write(make([]byte, 10))
		stream, start := <-received, time.Now()
		<-follower.Consumer()
		n, err := io.Copy(io.Discard, stream)
		if took := time.Since(start); err == nil || n != 10 || took != follower.Timeout {
			t.Errorf("%d bytes, %v after %v", n, err, took)
		}
	})
}

// pairOfEndpoints are those of a and b. Nothing of them may be left at the end of
// the bubble, whatever is on its way when they are closed.
func pairOfEndpoints(t *testing.T) (a, b *Endpoint) {
	far := newPipes(nil)
	a, b = newEndpoint(testConfig("a", newPipes(far))), newEndpoint(testConfig("b", far))
	t.Cleanup(func() {
		if err := errors.Join(a.Close(), b.Close()); err != nil {
			t.Error(err)
		}
	})
	return a, b
}

// If this fails, a receiver that was paused blames the sender and drops the snapshot.
func TestSnapshotSurvivesPausedReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, _ := net.Pipe()
		paused := false
		s := &timeoutReader{conn: conn, wait: 2 * time.Second, in: bufio.NewReader(readerFunc(func(p []byte) (int, error) {
			if paused {
				return 1, nil
			}
			paused = true
			pass(5 * time.Second)
			return 0, os.ErrDeadlineExceeded
		}))}
		if n, err := s.Read(make([]byte, 1)); n != 1 || err != nil {
			t.Error(n, err)
		}
	})
}
