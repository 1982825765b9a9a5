package raftnet

import (
	"io"
	"net"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"shardkv/internal/consensus/history"
	"shardkv/internal/consensus/snapshot"
	"shardkv/internal/version"
)

// MaxAppendEntries bounds the entries of one AppendEntries call, one local append and one
// Apply.
const MaxAppendEntries = 32

// MaxAppendBytes bounds the data of one AppendEntries call.
const MaxAppendBytes = 4 << 20

// MaxEntryBytes bounds the data of one entry, without its envelope.
const MaxEntryBytes = 5 << 20

// Streams carries the connections of one replica; see consensus.Streams.
type Streams interface {
	net.Listener
	Dial(addr string, timeout time.Duration) (net.Conn, error)
	Cut()
}

// Config describes a Transport. All fields are required. The functions may be called
// before the library runs.
type Config struct {
	ID      string
	Streams Streams
	Logger  hclog.Logger

	Timeout  time.Duration // of one call or dial
	Election time.Duration // the library's election timeout
	Commit   time.Duration // the library's commit timeout

	Leads      func(term uint64) bool // this server is the leader of the term
	Follows    func(term uint64) bool // it is a follower in the term
	Left       func(term uint64) bool // it is no longer in the term
	Leaderless func() bool            // it is a follower that knows no leader
	Voters     func() []raft.ServerID // of its newest configuration
	Down       <-chan struct{}        // closed when the replica stops

	LastEntry   func() (index, term uint64) // of the local log; zeros if it is empty
	Admit       func(request any) bool      // waits until the library may see a request; false drops it
	WaitDurable func(index uint64) error    // waits until the local log has synced an entry

	// These are for introductions; see introduce.go.
	Version  func() version.Cluster
	History  func() history.History // of the local log
	Confirm  func(term uint64) bool // a majority confirms from now on that this server leads the term
	Met      func(history.History)  // a caller's history was accepted
	Diverged func()                 // the group has gone on without entries that are committed here

	// Receive is snapshot.Store.Receive.
	Receive func(q *raft.InstallSnapshotRequest, data io.Reader) (done func(), err error)
	// Shortcut returns a snapshot if that is cheaper than the log after match, or else nil.
	Shortcut func(match uint64, wasEmpty bool) *snapshot.Export
}
