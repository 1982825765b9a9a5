package txn

import (
	"cmp"
	"slices"

	"shardkv/internal/kv"
)

// Memory grants an attempt what it holds until its end, in bytes.
type Memory interface {
	// Take may wait. Its error is a whole error reply.
	Take(bytes int) error
	// TryTake does not wait.
	TryTake(bytes int) bool
	// Transfer passes memory that was taken to the running body, whose result outlasts the attempt.
	Transfer(bytes int)
}

// Estimates of memory, in bytes.
const (
	keyMemory     = 512 // what an attempt knows of a key, beside its name
	elementMemory = 56  // beside ElementBytes
	writeCopies   = 5   // on its way, a write also lies in a step, messages, an entry and the log's cache
	writtenRow    = 160 // an element's place in the overlays and the lists of writes
	lockMemory    = 256 // a lock in a replica, beside the name of its key

	// MaxLockMemory bounds Attempt.LockMemory.
	MaxLockMemory = MaxKeyBytes + MaxKeys*(lockMemory-opOverhead)

	// largeCommand is the size from which memory is taken before a write is executed.
	largeCommand = 256 << 10

	// prefetchBytes is how much an attempt reads before it drops the values that no command has asked for.
	prefetchBytes = 64 << 20

	// keptAnswers is the size up to which answers are kept while their memory is awaited.
	keptAnswers = 16 << 10
)

// take fails the attempt unless it is granted so many more bytes.
func (a *Attempt) take(bytes int) {
	if a.plan.Memory == nil || a.err != nil {
		return
	}
	if err := a.plan.Memory.Take(bytes); err != nil {
		a.fail(Refusal(err.Error()))
	}
}

// LockMemory returns what the attempt's locks take in the replicas of its groups, once each.
func (a *Attempt) LockMemory() int { return a.keyBytes + len(a.used)*(lockMemory-opOverhead) }

// inFlightBytes is about how much of a large transaction is on its way at once.
const inFlightBytes = 4608 << 10

// writeMemory estimates the memory of so many bytes and rows of writes.
func writeMemory(size, rows int) int {
	return size + writeCopies*min(size, inFlightBytes) + rows*writtenRow
}

// takeAhead takes what the arguments of a large write will probably need, since a handler
// cannot wait once it runs.
func (tx *Tx) takeAhead(cmd kv.Command) {
	if !cmd.IsWrite() {
		return
	}
	size, rows := cmd.Packed()
	size, rows = max(size, cmd.Size()), max(rows, len(cmd.Args))
	if size+rows*writtenRow >= largeCommand {
		tx.takeUpTo(writeMemory(min(tx.overlay.Size()+size, MaxBytes), rows))
	}
}

func (tx *Tx) takeUpTo(need int) {
	if a, more := tx.a, need-tx.memory; more > 0 {
		a.take(max(more-a.spare, 0))
		a.advance(more / (1 + writeCopies))
		a.spare, tx.memory = max(a.spare-more, 0), need
	}
}

// takeForWrites takes memory once the overlay has more writes.
func (tx *Tx) takeForWrites(writes []kv.Write) {
	for i := range writes {
		tx.rows += len(writes[i].Elements)
	}
	size := tx.overlay.Size()
	rows := min(tx.rows, size/ElementBytes(kv.Element{})) // many may have been written again
	tx.takeUpTo(writeMemory(size, rows))
	if more := rows - max(tx.counted, tx.args); more > 0 { // Exec counts the rows of one long command ahead
		tx.counted = rows
		tx.a.advance(more * rowWeight)
	}
}

// KeepReply returns how much memory the body has yet to take to keep the reply of its last command.
// A reply mostly consists of bytes that the attempt has counted already, and it takes those over.
func (tx *Tx) KeepReply(reply kv.Reply) (bytes int) {
	a := tx.a
	bytes = reply.Footprint()
	if a.plan.Memory == nil || a.err != nil || len(tx.lastKeys) == 0 || reply.Kind == kv.Error {
		return bytes
	}
	takeOver := func(counted *int) {
		n := min(bytes, *counted)
		a.plan.Memory.Transfer(n)
		*counted -= n
		bytes -= n
	}
	if tx.lastOp.Spec().OnCollections() {
		takeOver(&a.spare)
		if room := a.room.Reserve(); bytes >= room { // the reply was built there
			takeOver(&room)
			a.room = 0
		}
		return bytes
	}
	takeOver(&a.assembled)
	for _, name := range tx.lastKeys {
		takeOver(&a.keys[name].valueMemory)
	}
	return bytes
}

// ask sends queries. A transaction that overwrites many keys has no use for their values.
func (a *Attempt) ask(queries []Query) ([]Answer, error) {
	answers, err := a.cluster.Query(queries)
	for i := range answers {
		for j := 0; j < len(answers[i].States) && !queries[i].Full && a.read > prefetchBytes; j++ {
			s := &answers[i].States[j]
			if s.Elements = nil; s.Value.Type != kv.String {
				s.Value.Data = slices.Clone(s.Value.Data) // lets go of the message
			} else if len(s.Value.Data) > 0 {
				s.Value.Data, s.Partial = nil, true
			}
		}
	}
	return answers, err
}

// queryWithinMemory takes memory for the answers. If it has to wait for that, it drops
// them and asks again afterwards, since any number of attempts may be waiting.
func (a *Attempt) queryWithinMemory(queries []Query) ([]Answer, error) {
	answers, err := a.ask(queries)
	size := footprint(answers)
	if err != nil || a.plan.Memory == nil || a.plan.Memory.TryTake(size) {
		return answers, err
	}
	if size <= keptAnswers || slices.ContainsFunc(queries, func(q Query) bool { return q.Queue }) {
		a.take(size)
		return answers, a.err
	}
	if a.take(size); a.err != nil {
		return nil, a.err
	}
	answers, err = a.ask(queries)
	a.take(max(footprint(answers)-size, 0))
	return answers, cmp.Or(a.err, err)
}

func footprint(answers []Answer) (n int) {
	rows := func(elements []kv.Element) int { return ElementBytes(elements...) + len(elements)*elementMemory }
	for i := range answers {
		n += rows(answers[i].Elements)
		for _, s := range answers[i].States {
			n += len(s.Value.Data) + rows(s.Elements)
		}
	}
	return n
}

// reserve takes the memory for a room, unless the attempt has one as large.
func (a *Attempt) reserve(room kv.Room) {
	if room > a.room {
		a.take(room.Reserve() - a.room.Reserve())
		a.room = room
	}
}

// awaitScan waits for room before a page that is likely to be large is asked for, so that
// such pages do not stand in line before the queries of small transactions.
func (a *Attempt) awaitScan(header kv.Value, rows int) {
	if header.Len > 0 && header.Bytes/header.Len*min(int64(rows), header.Len) > int64(kv.SmallRoom) {
		a.reserve(kv.MediumRoom)
	}
}

// exec runs a command. Before a read builds a large reply, it takes memory for it,
// which serves the later reads too. Strings need none, since replies share their bytes.
func (tx *Tx) exec(cmd kv.Command) (reply kv.Reply, writes []kv.Write) {
	defer recoverInterrupt()
	env := kv.Env{Version: tx.a.version, InTx: true}
	if tx.a.plan.Memory == nil || cmd.IsWrite() || !cmd.Op.Spec().OnCollections() {
		return tx.lookups.ExecIn(env, tx.overlay, cmd)
	}
	for before := tx.lookups; ; tx.lookups = before {
		cmd.Room = max(tx.a.room, kv.SmallRoom)
		reply, writes := tx.lookups.ExecIn(env, tx.overlay, cmd)
		if !reply.Exceeds(cmd.Room) || tx.a.err != nil {
			return reply, writes
		}
		if tx.a.reserve(cmd.Room.Next()); tx.a.err != nil {
			return kv.Reply{}, nil
		}
	}
}
