//lint:file-ignore ST1005 Clients get these errors in the words of Redis.

package execute

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
	"shardkv/node/redis/clientio"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
	"shardkv/node/router/coordinator"
)

const (
	queuedMemory = 192 // bytes of a call, and of the slack in the queue
	// Arguments keep their read buffer alive, which may be twice their size unless they are long.
	// So a queue of compactFrom bytes copies the commands that have less.
	compactFrom = 2 << 20

	textAbortBecause = "EXECABORT Transaction discarded because of: "
)

var (
	replyQueued   = kv.StatusReply("QUEUED")
	textQueueSize = fmt.Sprintf("ERR the commands of a transaction exceed %d MiB; send fewer at a time", budget.MaxRequest>>20)

	errExecAbort = errors.New("EXECABORT Transaction discarded because of previous errors.")
	errNotQueued = errors.New("TRYAGAIN the connection is being closed")
	errExecArity = errors.New(textAbortBecause + "wrong number of arguments for 'exec' command")
)

// multi holds the commands between MULTI and EXEC, and the watches.
type multi struct {
	account *clientio.Account
	open    bool
	abort   error // the reply to EXEC, once a command was refused
	queue   []call
	prefix  command.Prefix // the last from MULTI on
	bytes   int64
	watches watches
}

func (c *conn) beginMulti([][]byte) kv.Reply {
	if c.multi.open {
		return kv.ErrorReply("ERR MULTI calls can not be nested")
	}
	c.multi.open = true
	c.multi.account.BeginQueue()
	return reply.OK
}

func (c *conn) discard([][]byte) kv.Reply {
	if !c.multi.open {
		return kv.ErrorReply("ERR DISCARD without MULTI")
	}
	c.multi.end()
	return reply.OK
}

// refuse notes that a command was refused. If the only reason is that the node had not joined,
// EXEC tells the client to try again.
func (m *multi) refuse(reason error) {
	switch {
	case !m.open:
	case isMoved(reason), reason == errRestoring: // node-redis 4 sees only the error of EXEC.
		m.abort = reason
	case !errors.Is(reason, errNotJoined):
		m.abort = errExecAbort
	case m.abort == nil:
		m.abort = errNotJoined
	}
}

// end drops the queue and the watches.
func (m *multi) end() {
	m.account.Dequeue()
	m.open, m.abort, m.queue, m.bytes = false, nil, nil, 0
	m.prefix = command.Prefix{}
	m.watches.drop()
}

// room returns the memory that the next command may take, and the error of a larger one. A request
// that could not get the memory to run is not read either.
func (m *multi) room() (int64, string) {
	if most, refusal := m.account.Work().Most(); most > 0 && most < budget.MaxRequest {
		return most - m.bytes, string(refusal)
	}
	return budget.MaxRequest - m.bytes, textQueueSize
}

// enqueue takes a command whose name and number of arguments are right.
func (m *multi) enqueue(ck checker, cmd *command.Command, args [][]byte) error {
	_, keys, err := ck.admit(ck.client.DB(), cmd, args)
	if err != nil {
		return err
	}
	size := int64(argsSize(args) + queuedMemory)
	for _, key := range keys { // EXEC copies their names
		size += int64(len(key.Name))
	}
	if room, refusal := m.room(); size > room {
		return errors.New(refusal)
	} else if m.abort != nil {
		return nil
	} else if !m.account.Queue(size) {
		return errNotQueued
	}
	if m.bytes >= compactFrom && size < compactFrom {
		args = compact(args)
	}
	m.queue, m.bytes = append(m.queue, call{cmd: cmd, args: args}), m.bytes+size
	return nil
}

// context says where a command is sent, in the words of ACL LOG.
func (m *multi) context() string {
	if m.open {
		return "multi"
	}
	return "toplevel"
}

// compact copies arguments into one allocation.
func compact(args [][]byte) [][]byte {
	all, copies := bytes.Join(args, nil), make([][]byte, len(args))
	for i, arg := range args {
		copies[i], all = all[:len(arg):len(arg)], all[len(arg):]
	}
	return copies
}

// transaction is EXEC, up to its execution.
func (m *multi) transaction(ck checker) (*transaction, error) {
	if !m.open {
		return nil, errors.New("ERR EXEC without MULTI")
	}
	defer m.end()
	tx, err := newTransaction(ck, m.queue)
	switch {
	case errors.Is(err, errNotJoined), err == errRestoring:
		return nil, cmp.Or(m.abort, err)
	case err != nil:
		return nil, fmt.Errorf("%s%w", textAbortBecause, err)
	case m.abort != nil:
		return nil, m.abort
	case m.watches.excess:
		return nil, errExecAbort
	case m.watches.incomplete():
		return &transaction{refusal: errWatchFailed, alone: true}, nil
	}
	tx.request.Watches, tx.request.Bytes = m.watches.list, int(m.bytes)
	return tx, nil
}

// newTransaction collects the keys, commands and messages of a queue. It checks the user's rights
// again, which may have changed since the commands were queued.
func newTransaction(ck checker, queue []call) (*transaction, error) {
	tx, db := &transaction{queue: queue, request: coordinator.Request{ReadOnly: true}}, ck.client.DB()
	if len(queue) <= txn.MaxWideCommands {
		tx.commands = make([]kv.Command, 0, len(queue))
		tx.request.Keys = make([]kv.Key, 0, len(queue))
	}
	for i, queued := range queue {
		data, keys, err := ck.admit(db, queued.cmd, queued.args)
		switch {
		case err != nil:
			return nil, err
		case queued.cmd.FullName == "select":
			db, _ = ck.selectDB(db, queued.args)
		case queued.cmd.Publishes():
			if queue[i].outcome, err = publication(queued.args); err != nil {
				queue[i].reply = reply.Error(err)
				tx.commands = nil
			}
		case !queued.cmd.OnData, len(keys) == 0, data.Op == kv.OpRestore: // only a transaction unpacks a RESTORE
			tx.commands = nil
		case tx.commands != nil:
			tx.commands = append(tx.commands, data)
		}
		r := &tx.request
		r.Keys = append(r.Keys, keys...)
		r.ReadOnly = r.ReadOnly && !queued.cmd.Flags.Has(kv.FlagWrite) && !queued.cmd.IsEval()
		tx.alone = tx.alone || !(queued.cmd.OnData || queued.cmd.IsEval() || queued.cmd.Publishes())
	}
	tx.request.Batchable = tx.commands != nil
	return tx, nil
}

// transactional says that a queued command runs in the transaction. The others touch no
// keys and run after the commit, so that a retry does not repeat them.
func transactional(cmd *command.Command) bool {
	return cmd.OnData || cmd.IsEval() || cmd.Publishes() || scopedHandlers[cmd.FullName] != nil
}

func (s *scope) runQueue(queue []call) {
	for i := 0; i < len(queue) && s.alive(); i++ {
		switch queued := &queue[i]; {
		case queued.cmd.OnData:
			queued.outcome = outcome{reply: s.keep(s.call(queued.cmd, queued.args))}
		case queued.cmd.IsFCall():
			queued.outcome = s.finish(s.fcall(queued.cmd, queued.args))
		case queued.cmd.IsEval():
			queued.outcome = s.finish(s.eval(queued.cmd, queued.args))
		case queued.cmd.FullName == "script|load": // for a later EVALSHA; the handler reports an error
			s.conn.config.Scripts.Compile(queued.args[2])
		case scopedHandlers[queued.cmd.FullName] != nil:
			queued.outcome = s.finish(scopedHandlers[queued.cmd.FullName](s, queued.args))
		}
	}
}

// notePrefix lets the prefix of any command from MULTI to EXEC cover the transaction.
func (m *multi) notePrefix(prefix command.Prefix) {
	if m.open && prefix.ID != nil {
		m.prefix = prefix
	}
}
