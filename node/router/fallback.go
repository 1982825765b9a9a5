package router

import (
	"errors"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/router/lanes"
)

// This file decides which way a command of a round takes, and how much time it gets. Its functions are pure.
// fallback_run.go acts on them, and DESIGN.md gives the reasons.

// fallback is how a command of a round is executed.
type fallback uint8

const (
	answer        fallback = iota // not again: the last outcome is its reply
	inBatch                       // on a lane, with other commands
	alone                         // on a lane, after a pause, as a Large command that may exceed its entry's budget
	bySearch                      // as a read, which answers a write that finds nothing to change; see kv.Spec.Search
	inTransaction                 // by the coordinator, which queues for locks and has wider limits
	inPages                       // from a view that the leader pins
	inPieces                      // as several commands with some of its keys each; not atomically
)

// obstacle is why a command did not get its reply from its first batch.
type obstacle uint8

const (
	none       obstacle = iota
	locked              // a transaction holds or has reserved its key, or that of an earlier command
	skipped             // an earlier command of its shard was handed back for another reason
	overBudget          // it exceeded what was left of its log entry's budget
	overLimit           // it exceeds a limit of logged commands
	largeReply          // its reply fits no message
	manyValues          // largeReply, of an MGET
)

// handedBack says whether the command has no reply of its own yet. It is then tried only while
// there is time, and otherwise gets -TRYAGAIN.
func (o obstacle) handedBack() bool { return o == locked || o == overLimit || o.deferred() }

// deferred says whether the command met a budget, and not a lock.
func (o obstacle) deferred() bool { return o == skipped || o == overBudget }

// timing is what happens to the request's deadline before a try.
type timing uint8

const (
	sameTime timing = iota // the timeout runs on
	progress               // a new timeout, unless the last one is over
	waiting                // as progress, for up to deadline.MaxTimeouts in all
	restart                // a new timeout, since the last way may have used up its own
)

// try is one execution of a command.
type try struct {
	way    fallback
	why    obstacle
	timing timing
}

// outcome is how a try ended.
type outcome struct {
	reply    kv.Reply // to the command
	err      error    // of a transaction that failed as a whole; reply says the same
	commands int      // in that transaction
	alike    int      // commands of a batch with this one's op and keys, itself included
}

// subject is a command, and what else its way depends on.
type subject struct {
	cmd        kv.Command
	takesPages bool // its client can be sent a reply in pages
	costly     bool // an earlier command with the same op and keys did not fit a transaction
	mayResend  bool // its key may be free by now; see settlement.mayResend
}

// A transaction reads a collection several times slower than an entry does, but only once.
// So it pays for this many deferred commands on one key.
const sharedScans = 4

// nextTry is the fallback table. Every command on one shard begins with try{way: inBatch}.
func nextTry(s subject, last try, out outcome) try {
	switch {
	case last.why == largeReply:
		return try{way: answer, timing: restart} // for the rest of the pipeline
	case last.why == manyValues:
		return try{way: answer}
	case out.err != nil:
		return afterFailedTransaction(s, last, out)
	case last.way == alone && s.large() && kv.NeedsTransaction(out.reply):
		return try{inTransaction, overLimit, restart}
	case !lanes.HandedBack(out.reply):
		return afterReply(s, last, out.reply)
	case last.way == bySearch:
		return try{inBatch, overBudget, restart}
	case last.way == alone && last.why == overBudget: // the leader runs another such command
		return try{alone, overBudget, waiting}
	case last.way == alone:
		return try{alone, locked, sameTime}
	}
	return afterHandBack(s, last, out)
}

// afterHandBack follows a batch that did not execute the command.
func afterHandBack(s subject, last try, out outcome) try {
	code, first := out.reply.Code(), last.why == none
	switch {
	case code == kv.Locked && first && s.mayResend:
		return try{inBatch, locked, sameTime}
	case code == kv.Locked, last.way == inBatch && last.why == locked:
		return try{inTransaction, locked, sameTime}
	case first && s.costly:
		return try{alone, overBudget, progress}
	case first && code == kv.Skipped:
		return try{inBatch, skipped, progress}
	case first: // other commands may have used up the budget
		return try{s.afterBudget(out), overBudget, progress}
	case code == kv.Skipped:
		return try{inBatch, last.why, sameTime}
	case last.why == skipped:
		return try{s.afterBudget(out), overBudget, sameTime}
	case out.alike >= sharedScans:
		return try{inTransaction, overBudget, sameTime}
	}
	return try{alone, overBudget, sameTime}
}

// afterFailedTransaction follows a refusal, or the end of the time. The coordinator has waited
// out locks and conflicts until then.
func afterFailedTransaction(s subject, last try, out outcome) try {
	_, refused := errors.AsType[txn.Refusal](out.err)
	code := out.reply.Code()
	noRoom := refused && (kv.IsLimit(out.reply) || code == kv.NoSpace)
	switch {
	case noRoom && out.commands == 1 && s.cmd.Has(kv.FlagPages):
		return s.reread() // pages take little memory
	case last.why == overBudget && (refused || code.Retryable()): // it may just have been too slow
		return try{alone, overBudget, restart}
	case refused && out.commands > 1: // from now on one by one
		return try{inTransaction, locked, sameTime}
	case last.why == locked && exceedsTransaction(out.err):
		return try{alone, locked, sameTime}
	}
	return afterReply(s, last, out.reply)
}

// afterReply accepts any reply but one that says that the values were too large.
func afterReply(s subject, last try, reply kv.Reply) try {
	timing := sameTime
	if last.why.deferred() {
		timing = progress
	}
	switch {
	case kv.IsTooLarge(reply) && s.cmd.ValuePerKey():
		return try{inTransaction, manyValues, timing}
	case s.rereads(reply):
		return s.reread()
	}
	return try{way: answer, timing: timing}
}

// rereads says whether a read is executed again, before the later commands of its shard.
func (s subject) rereads(reply kv.Reply) bool {
	return kv.IsTooLarge(reply) && !s.cmd.IsWrite()
}

func (s subject) reread() try {
	if s.takesPages && s.cmd.Has(kv.FlagPages) {
		return try{inPages, largeReply, restart}
	}
	return try{inTransaction, largeReply, restart}
}

// afterBudget is the way of a command that has exceeded a budget for the first time. A search
// holds up nobody, and runs on one replica. The record of ONCE needs the log.
func (s subject) afterBudget(out outcome) fallback {
	if s.cmd.Op.Spec().Search != nil && s.cmd.Once == nil && out.alike < sharedScans {
		return bySearch
	}
	return inBatch
}

// large says whether the command is marked as Large when it is sent alone.
func (s subject) large() bool { return s.cmd.IsWrite() }

func exceedsTransaction(err error) bool {
	return errors.Is(err, txn.ErrTooLarge) || errors.Is(err, txn.ErrReadTooLarge)
}

// unbatchedWay is the only way of a command that fits no batch: its keys lie in several shards, or
// it is too large for a log entry. With answer it returns the text of the refusal.
func unbatchedWay(cmd kv.Command, oneShard, redirect bool) (fallback, string) {
	oversized := cmd.Oversized()
	switch {
	case oversized != "" && keyBytes(cmd) > txn.MaxKeyBytes: // before they are copied
		return answer, txn.ErrKeysTooLong.Error()
	case oversized != "" && (oneShard || cmd.Splittable()), oneShard && cmd.ManyRows(), !redirect:
		return inTransaction, ""
	case cmd.Splittable():
		return inPieces, ""
	}
	return answer, textCrossSlot
}

func keyBytes(cmd kv.Command) (n int) {
	for _, key := range cmd.Keys() {
		n += len(key)
	}
	return n
}
