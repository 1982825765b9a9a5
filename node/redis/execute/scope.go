package execute

import (
	"context"
	"errors"
	"fmt"

	"shardkv/internal/kv"
	"shardkv/internal/kv/generic"
	"shardkv/node/access/acl"
	"shardkv/node/local/budget"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
	"shardkv/node/router/coordinator"
	"shardkv/node/script/function"
)

// maxHeldBytes bounds the replies and deferred commands of one transaction.
const maxHeldBytes = kv.MaxTxReply

var errHeldBytes = fmt.Errorf("ERR the replies and messages of a transaction exceed %d MiB; nothing was written", maxHeldBytes>>20)

// scope is where a command runs: in one attempt of a transaction, or outside any.
// A transaction may run on another goroutine, while that of the connection waits.
type scope struct {
	conn *conn
	ctx  context.Context
	tx   coordinator.Tx // nil outside a transaction
	db   uint8

	written   map[kv.Key]bool // a walk of the shards does not see these changes
	walks     walks
	touches   []kv.Command        // see conn.repeatTouches
	receivers map[channelName]int // see scope.publish
	effects   effects             // of the command at hand
	tracked   tracked             // likewise
	functions *function.Set       // see transaction
	chained   bool                // it has other members than the command at hand
	sent      int                 // bytes of the commands that wrote
	held      int
	err       error // ends the attempt and discards its writes
	inScript  bool  // the command at hand is a script's
	allowOOM  bool  // see kv.Command.AllowOOM
}

// scopedHandlers run the commands that take part in a transaction without being of package kv.
var scopedHandlers = map[string]func(*scope, [][]byte) kv.Reply{
	"dbsize":           walking(perMaster((*scope).dbSize)),
	"flushall":         walking((*scope).flushAll),
	"flushdb":          walking((*scope).flushDB),
	"function|delete":  (*scope).functionDelete,
	"function|dump":    (*scope).functionDump,
	"function|flush":   (*scope).functionFlush,
	"function|list":    (*scope).functionList,
	"function|load":    (*scope).functionLoad,
	"function|restore": (*scope).functionRestore,
	"function|stats":   (*scope).functionStats,
	"keys":             walking(perMaster((*scope).keys)),
	"randomkey":        walking(perMaster((*scope).randomKey)),
	"scan":             walking((*scope).scan),
	"select":           (*scope).selectDB,
}

// alive says whether the attempt may go on. It ends at its deadline, at a hang-up, and soon after a walk.
func (s *scope) alive() bool {
	if s.err == nil && s.ctx.Err() != nil {
		s.err = context.Cause(s.ctx)
	}
	if s.err == nil {
		s.err = s.checkWalkTime()
	}
	return s.err == nil
}

// exec runs a command on data in the transaction.
func (s *scope) exec(cmd kv.Command) kv.Reply {
	if !s.alive() {
		return s.fail(s.err)
	} else if sort, ok := generic.AsPatternSort(cmd); ok {
		return s.sortOnce(sort, cmd.Once)
	}
	s.conn.track(cmd, s.tracked)
	p, err := s.tx.Exec(cmd)
	if err != nil {
		return s.fail(err)
	}
	if cmd.IsWrite() && p.Kind != kv.Error {
		s.sent += cmd.Size()
		if s.written == nil {
			s.written = make(map[kv.Key]bool)
		}
		for _, key := range cmd.AllKeys() {
			s.written[key] = true
		}
	}
	return p
}

// sort checks the user's rights for each key that the patterns name.
func (s *scope) sort(sort generic.PatternSort) kv.Reply {
	return sort.Run(func(part kv.Command) kv.Reply {
		if err := s.conn.client.User().Check(part); err != nil {
			return reply.Error(err)
		}
		p := s.exec(part)
		if !s.take(argsSize(part.Args) + p.Footprint()) {
			return reply.Error(s.err)
		}
		return p
	})
}

// call parses, authorizes and runs a command on data in the transaction.
func (s *scope) call(cmd *command.Command, args [][]byte) kv.Reply {
	data, err := s.conn.checker.parseInTx(s.db, cmd, args)
	switch {
	case err == nil:
		data.AllowOOM = s.allowOOM
		if data.Op == kv.OpRestore && s.conn.forwarded {
			return s.fail(errNeedsClient)
		} else if data.Op == kv.OpRestore {
			return s.restore(data)
		}
		if cmd.FullName == "touch" && s.conn.client.NoTouch.Load() {
			s.hold(argsSize(args), argsSize(args))
			s.touches = append(s.touches, data)
		}
		return s.exec(data)
	case isLimit(err), err == errRestoring:
		return s.fail(err)
	}
	return s.refuse(err)
}

// refuse answers a command of a script or a transaction that may not run.
func (s *scope) refuse(err error) kv.Reply {
	denial, denied := errors.AsType[*acl.Denial](err)
	if !denied || !s.inScript {
		return kv.ErrorReply(err.Error())
	}
	if s.conn.forwarded { // The script runs again at the node that can describe its client.
		return s.fail(err)
	}
	s.conn.config.Node.LogDenial(s.conn.client, "lua", denial)
	if s.conn.client.User().Stored { // a file's user keeps the released NOPERM
		return kv.ErrorReply("ERR ACL failure in script: " + denial.Text)
	}
	return kv.ErrorReply(err.Error())
}

func isLimit(err error) bool { return kv.IsLimit(kv.ErrorReply(err.Error())) }

// fail ends the transaction, if there is one, and returns the error as a reply.
func (s *scope) fail(err error) kv.Reply {
	if s.err == nil {
		s.err = err
	}
	return reply.Error(err)
}

// hold accounts for what is kept until the transaction is answered: so many bytes when
// encoded, and so many in memory.
func (s *scope) hold(bytes, memory int) {
	if s.held += bytes; s.held > maxHeldBytes {
		s.fail(errHeldBytes)
	}
	s.take(memory)
}

// take waits for memory, and says whether the command may go on.
func (s *scope) take(bytes int) bool {
	if s.err == nil {
		s.err = budget.From(s.ctx).Grow(s.ctx, int64(bytes))
	}
	return s.err == nil
}

// argsSize estimates the memory of a command.
func argsSize(args [][]byte) int {
	const perCommand, perArg = 64, 24
	size := perCommand
	for _, arg := range args {
		size += perArg + len(arg)
	}
	return size
}

// effects are what a command does after the commit, once and on the connection's goroutine.
type effects struct {
	messages []pubsub.Message
	audits   []*command.Command
}

// outcome is what a command leaves for after the commit.
type outcome struct {
	reply kv.Reply
	effects
	counts bool // the reply is the number of receivers of its one message
}

// keep accounts for the reply of a command on data, and returns it.
func (s *scope) keep(p kv.Reply) kv.Reply {
	s.hold(p.Size(), s.tx.KeepReply(p))
	return p
}

// finish closes any other command's part in the transaction.
func (s *scope) finish(p kv.Reply) outcome {
	s.hold(p.Size(), p.Footprint())
	o := outcome{reply: p, effects: s.effects}
	s.effects = effects{}
	return o
}
