package raftnet

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// installCalls is how many calls long a follower may take to read on, or to install a
	// snapshot however small: it makes new files, on a disk that may be busy.
	installCalls = 15
	// snapshotScale is how many bytes of a snapshot add one call to the wait for its answer, since
	// the follower still has to sync its tables.
	snapshotScale = 256 << 10
)

// sendSnapshot sends a request and its data on a connection of their own. The follower may answer
// before the end, to say why it refuses. The data's own format marks its end, and q.Size is what
// it takes on the sender's disk.
func (n *Endpoint) sendSnapshot(to raft.ServerAddress, q *raft.InstallSnapshotRequest, a *raft.InstallSnapshotResponse, data io.Reader) error {
	c, err := n.dial(to, n.Timeout)
	if err != nil {
		return err
	}
	if err := errors.Join(n.introduce(c, q.Term), c.SetDeadline(time.Time{})); err != nil {
		c.Close()
		return err
	}
	answered := make(chan error, 1)
	go func() {
		answered <- c.receive(a)
		c.Close()
	}()
	err = n.writeSnapshot(c, q, data)
	if err == nil {
		return <-answered
	}
	giveUp := time.AfterFunc(n.Commit, func() { c.Close() }) // an answer may have arrived unread
	defer giveUp.Stop()
	if answer := <-answered; answer == nil || errors.Is(answer, errRefused) {
		return answer
	}
	return err
}

// writeSnapshot writes a request and its data, and sets the deadline for the answer.
func (n *Endpoint) writeSnapshot(c net.Conn, q *raft.InstallSnapshotRequest, data io.Reader) error {
	w := timeoutWriter{c, installCalls * n.Timeout}
	if _, err := w.Write(appendRequest(nil, q)); err != nil {
		return err
	}
	size, err := io.Copy(w, data)
	if err != nil {
		return err
	}
	return c.SetReadDeadline(time.Now().Add(n.Timeout * time.Duration(installCalls+size/snapshotScale)))
}

// serveSnapshot has the library install a snapshot, whose data goes past it to the machine.
func (n *Endpoint) serveSnapshot(c net.Conn, q *raft.InstallSnapshotRequest, data io.Reader) {
	a := n.receiveSnapshot(*q, data)
	timeoutWriter{c, n.Timeout}.Write(appendAnswer(nil, a)) // a sender that gets no answer asks again
}

func (n *Endpoint) receiveSnapshot(q raft.InstallSnapshotRequest, data io.Reader) raft.RPCResponse {
	done, err := n.Receive(&q, data)
	if err != nil {
		n.Logger.Warn("a snapshot is refused", "from", string(q.ID), "reason", err)
		return raft.RPCResponse{Error: err}
	}
	defer done()
	q.Size = 0
	answer := make(chan raft.RPCResponse, 1)
	if !n.dispatch(raft.RPC{Command: &q, Reader: strings.NewReader(""), RespChan: answer}) {
		return raft.RPCResponse{Error: errors.New("the replica takes no calls")}
	}
	select {
	case a := <-answer:
		return a
	case <-n.closed:
		return raft.RPCResponse{Error: raft.ErrTransportShutdown}
	}
}

// timeoutWriter fails if the peer does not take a write in time.
type timeoutWriter struct {
	conn net.Conn
	wait time.Duration
}

func (w timeoutWriter) Write(p []byte) (int, error) {
	if err := w.conn.SetWriteDeadline(time.Now().Add(w.wait)); err != nil {
		return 0, err
	}
	return w.conn.Write(p)
}

// timeoutReader reads a snapshot from a peer and fails if no data arrives in time. The
// library's main goroutine waits for it and cannot vote meanwhile, so it must not wait for a paused
// leader.
type timeoutReader struct {
	conn net.Conn
	in   *bufio.Reader
	wait time.Duration
	err  error // stays, so that a caller who reads on does not wait again
}

func (s *timeoutReader) Read(p []byte) (n int, err error) {
	for s.err == nil {
		deadline := time.Now().Add(s.wait)
		if s.err = s.conn.SetReadDeadline(deadline); s.err != nil {
			break
		}
		n, err = s.in.Read(p)
		// A timeout that is noticed late means that this process was paused, not the sender.
		if n > 0 || !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(deadline) < s.wait/4 {
			s.err = err
			break
		}
	}
	return n, s.err
}
