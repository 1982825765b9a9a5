package txn

import "shardkv/internal/kv"

// Limits of a transaction.
const (
	MaxKeys  = kv.MaxTxKeys
	MaxBytes = kv.MaxTxBytes // keys and writes
	MaxRead  = kv.MaxTxBytes // values and elements

	// MaxKeyBytes bounds the names of the keys, which replicas keep in memory while they are locked.
	MaxKeyBytes = 32 << 20
)

// Refusal is an error that a retry would meet again. Its text is a whole error reply.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// The refusals of a transaction that passes a limit.
const (
	ErrStandby      Refusal = kv.TextStandby
	ErrUnconfirmed  Refusal = kv.TextUnconfirmed
	ErrTooManyKeys  Refusal = "ERR transaction uses more than 131072 keys: split it"
	ErrTooLarge     Refusal = "ERR transaction has more than 288 MiB of keys and writes: split it"
	ErrKeysTooLong  Refusal = "ERR the keys of the transaction exceed 32 MiB, each counting 96 bytes extra: split it"
	ErrReadTooLarge Refusal = "ERR transaction reads more than 288 MiB: split it"
	ErrCopyTooLarge Refusal = "ERR transaction copies or renames more than 16 GiB, each element counting 256 bytes extra: move the elements in batches"
)

// Why an attempt failed. Each text is the reply if no time is left for another attempt.
// Only ErrInDoubt leaves open whether the attempt took effect.
var (
	ErrConflict   = kv.NewError(kv.Unavailable, "TRYAGAIN the transaction's keys kept changing until the client timeout")
	ErrBusy       = kv.NewError(kv.Unavailable, "TRYAGAIN other transactions held a key until the client timeout")
	ErrStuck      = kv.NewError(kv.Unavailable, "TRYAGAIN a key is locked by an unfinished transaction: see shardkv status")
	ErrBehind     = kv.NewError(kv.Unavailable, "TRYAGAIN overloaded: large transactions held a key until the client timeout")
	ErrUnprepared = kv.NewError(kv.Unavailable, "TRYAGAIN a group did not answer the transaction within the client timeout")
	ErrInDoubt    = kv.NewError(kv.InDoubt, "TIMEOUT no outcome within the client timeout; the write may or may not have been executed")
)

// Verdict is a group's answer to a step or a query. Its numbers are stored.
type Verdict uint8

const (
	OK          Verdict = iota // done; for Decide, the transaction has committed
	Conflict                   // something that was read has changed, or the transaction was aborted
	Busy                       // a key is locked or reserved
	Stuck                      // a key has been locked for StuckAfter
	Behind                     // a long transaction has had a key for StuckAfter; since cluster version 3
	Closed                     // a shard belongs to a standby; since cluster version 8
	Unconfirmed                // a shard belongs to a primary that waits for its confirmation; since cluster version 9
	verdicts
)

// StuckAfter is the age, in ms, at which a lock is no longer worth queueing for.
const StuckAfter = 1000

// Err returns the error of a verdict, nil for OK.
func (v Verdict) Err() error {
	if v >= verdicts {
		return ErrInDoubt
	}
	return [verdicts]error{nil, ErrConflict, ErrBusy, ErrStuck, ErrBehind, ErrStandby, ErrUnconfirmed}[v]
}
