package coordinator

import (
	"context"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
)

// Tx executes the commands of a transaction.
type Tx interface {
	// Exec runs a command, which sees the transaction's earlier writes. A refused
	// command is an Error reply. After an error the body must return at once.
	// The command's arguments must never change afterwards.
	Exec(kv.Command) (kv.Reply, error)
	// KeepReply returns how much memory the body has yet to take to keep the last command's reply.
	KeepReply(kv.Reply) int
	// Expect hints that the body may build the names of keys from the items of a list.
	Expect(list kv.Reply)
	// KeysUsed returns a count that grows whenever a command uses a key for the first time.
	KeysUsed() int
	// Now returns the log time, in ms, by which a key that a command has used expires.
	Now(kv.Key) int64
	// Progress gives the transaction more time for work that is no command. Errors as Exec.
	Progress() error
	// Hold precedes a walk, and keeps the keys that match its pattern as they are. Errors as Exec.
	Hold(dbs kv.DBSet, pattern string) error
	// EarlierWrites returns the keys that were written by the transactions which commit with this one.
	EarlierWrites() map[kv.Key]bool
	// Stored says whether a key exists apart from the writes of all those transactions.
	Stored(kv.Key) bool
}

// Request is a transaction.
type Request struct {
	Keys      []kv.Key    // are read ahead and queued for; Body may use others too
	Shared    []kv.Key    // further keys that Body only reads, and for which it need not queue
	Batchable bool        // a hint that others like it run as wide batches, which its reservations would refuse
	ReadOnly  bool        // a hint that Body will not write
	NoTouch   bool        // see txn.Query
	Watches   []txn.Watch // if one has changed, Body does not run and the reply is a NilArray
	NoRetry   bool        // only contention is waited out, since the caller has another way after a failure
	Bytes     int         // of its commands, if known; a large one waits longer for its turn

	// Timeout, if longer than client.timeout, is how long it may go on without progress.
	Timeout time.Duration

	// Receipt, if set, is stored with the Data of Body's reply if Body writes; see Forwarder.
	Receipt *txn.Receipt
	// Confined makes Body fail with txn.ErrConfined if it writes outside the shards of Keys.
	Confined bool

	// Contended, if set, is called with the keys whenever an attempt is lost to other writers.
	Contended func([]kv.Key)

	// Guard, if set, is called with the context of Body before each command. Its error fails the attempt, like a key
	// that is unavailable.
	Guard func(context.Context, kv.Command) error

	// Body may run several times and on another goroutine, and only its last run counts.
	// It must return soon after ctx ends, when Exec fails too. An error discards its writes, and the error's
	// text becomes the reply. An Error reply keeps them.
	//
	// What Body takes from budget.From(ctx) for its result passes to the lease of Run's
	// context if the run counts, and is given back otherwise.
	Body func(ctx context.Context, tx Tx) (kv.Reply, error)
}

// Large says whether the request is costly to send again, and so waits long for memory and for its turn.
func (r *Request) Large() bool { return IsLarge(r.Bytes, len(r.Keys)+len(r.Watches)) }

// IsLarge is Request.Large for so many bytes and keys.
func IsLarge(bytes, keys int) bool { return bytes+keys*keyWeight >= largeRequest }

// Session runs the transactions of one client connection. The text of each error is a
// whole error reply. With redirect, keys follow the rules of Redis Cluster.
type Session interface {
	// Run returns a nil error if the last run of the body took effect, or a watch had changed.
	Run(ctx context.Context, r Request, redirect bool) (kv.Reply, error)
	// Watch begins to watch keys.
	Watch(ctx context.Context, keys []kv.Key, redirect bool) ([]txn.Watch, error)
	// PipelineErr returns an error if a write has failed since EndPipeline. Run checks it.
	PipelineErr() error
	// FailPipeline notes a failed write that the Session did not see as one.
	FailPipeline()
	// EndPipeline notes that every command received so far has been answered.
	EndPipeline()
}
