package execute

import (
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"shardkv/internal/kv"
	"shardkv/internal/kv/generic"
	"shardkv/internal/shard"
	"shardkv/node/redis/command"
	"shardkv/node/redis/reply"
	"shardkv/node/router/coordinator"
	"shardkv/node/script"
)

// This file gives the commands behind the prefix ONCE their kv.Once, and runs scripts and EXECs under it.

// recordHashBytes of a record's name tell users and ids apart. Nobody can find a pair with another's hash.
const recordHashBytes = 16

var errOnceKeys = errors.New("ERR ONCE covers a command of up to 131071 keys: split it, and raise the number for each part")

var errStoredReply = errors.New("ONCE this id and number were used for another transaction: raise the number for each new one")

// newOnce returns the Once of some calls. Their first key chooses the shard of its record, or else the id.
func (c *conn) newOnce(prefix command.Prefix, keys [][]byte, calls ...call) (*kv.Once, error) {
	if len(keys) >= kv.MaxTxKeys { // The record is one more, and pieces could not share it.
		return nil, errOnceKeys
	}
	shards := c.config.Keys()
	if shards.Shards == 0 {
		return nil, errNotJoined
	}
	firstKey := prefix.ID
	if len(keys) > 0 {
		firstKey = keys[0]
	}
	var checksum xxhash.Digest
	checksum.ResetWithSeed(uint64(c.client.DB()))
	for i := range calls {
		sumCall(&checksum, calls[i].cmd.Name, calls[i].args[1:])
	}
	return &kv.Once{
		Key:    recordName(shards, firstKey, c.client.User().Name, prefix.ID),
		Number: prefix.Number, Checksum: checksum.Sum64(), Window: c.config.OnceWindow.Milliseconds(),
	}, nil
}

// recordName names the record of a user's id in the shard of a key. Nodes of all releases must agree on it.
func recordName(keys shard.Map, key []byte, user string, id []byte) []byte {
	owner := binary.AppendUvarint(make([]byte, 0, 128), uint64(len(user)))
	owner = append(owner, user...)
	owner = append(owner, id...)
	hash := sha256.Sum256(owner)
	slot, _ := shard.SlotRange(keys.Of(key), keys.Shards)
	tag := shard.TagOf(slot)
	return slices.Concat(tag[:], hash[:recordHashBytes])
}

// sumCall adds a command to a checksum. EVAL counts as the EVALSHA of its script, because clients
// resend one as the other.
func sumCall(checksum *xxhash.Digest, name string, args [][]byte) {
	switch name {
	case "eval", "eval_ro":
		digest := sha1.Sum(args[0])
		name = "evalsha" + strings.TrimPrefix(name, "eval") + hex.EncodeToString(digest[:])
		args = args[1:]
	case "evalsha", "evalsha_ro":
		name += strings.ToLower(string(args[0]))
		args = args[1:]
	}
	sumLength(checksum, len(name))
	checksum.WriteString(name)
	sumLength(checksum, len(args))
	for _, arg := range args {
		sumLength(checksum, len(arg))
		checksum.Write(arg)
	}
}

func sumLength(checksum *xxhash.Digest, n int) {
	var b [4]byte
	binary.BigEndian.PutUint32(b[:], uint32(n))
	checksum.Write(b[:])
}

// coverTransaction gives a Once to a script or an EXEC that may write or publish.
func (c *conn) coverTransaction(prefix command.Prefix, k *call) error {
	tx := k.tx
	publishes := slices.ContainsFunc(tx.queue, func(queued call) bool { return queued.cmd.Publishes() })
	if tx.refusal != nil && !tx.librariesClosed() || tx.request.ReadOnly && !publishes {
		return nil
	}
	calls := tx.queue
	if tx.script != nil {
		calls = []call{*k}
	}
	// Predicted keys differ between nodes, so only a declared one may choose the shard.
	var declared [][]byte
	if keys := tx.request.Keys; len(keys) > 0 && (tx.script == nil || len(tx.script.predicted) == 0) {
		declared = [][]byte{[]byte(keys[0].Name)}
	}
	once, err := c.newOnce(prefix, declared, calls...)
	if err == nil {
		tx.cover(once)
	}
	return err
}

// librariesClosed says whether a standby has refused to read the libraries. The record may still have a reply.
func (tx *transaction) librariesClosed() bool {
	return tx.refusal != nil && tx.refusal.Error() == kv.TextStandby
}

// cover adds the record to a transaction. An EXEC that writes can still be a wide batch.
func (tx *transaction) cover(once *kv.Once) {
	tx.once = once
	tx.request.ReadOnly = false
	tx.request.Keys = append(tx.request.Keys, once.RecordKey())
	if !slices.ContainsFunc(tx.commands, kv.Command.IsWrite) {
		tx.commands = nil
		tx.request.Batchable = false
		return
	}
	shared := *once
	shared.Commands = len(tx.commands)
	tx.commands[0].Once = &shared
}

// orStoredReply replaces a script that cannot run by one that first looks into its record.
func (c *conn) orStoredReply(tx *transaction, args [][]byte, err error) (*transaction, error) {
	if err == errNoScript || err == errNoFunction {
		return c.missingScript(args, err), nil
	}
	if err != nil || !tx.librariesClosed() {
		return tx, err
	}
	standIn := c.missingScript(args, tx.refusal)
	standIn.refusal = tx.refusal // As a reply it would be stored, and be repeated after a promotion.
	return standIn, nil
}

// missingScript stands for a script or a function that is not found. It answers with that error,
// unless the record shows that an earlier copy has run.
func (c *conn) missingScript(args [][]byte, err error) *transaction {
	code := func(context.Context, script.Input) (kv.Reply, error) { return reply.Error(err), nil }
	return &transaction{
		script:  &evalCall{code: code, missing: true},
		request: coordinator.Request{Keys: declaredKeys(c.client.DB(), args)},
	}
}

// runOnce executes a script or an EXEC, unless its record has the reply.
func (s *scope) runOnce(k *call) {
	tx := k.tx
	stored, replayed := tx.once.Run(s.exec, func() (kv.Reply, bool) {
		if tx.watchChanged {
			k.reply = kv.Reply{Kind: kv.NilArray}
			return k.reply, true
		}
		sentBefore := s.sent
		s.runTransaction(k)
		if tx.script == nil {
			return kv.ArrayOf(tx.dataReplies()...), true
		}
		// A script keeps its writes even if it ends with an error that invites a retry.
		return k.reply, s.sent > sentBefore || len(k.messages) > 0
	})
	tx.replayed = replayed
	if !replayed {
		return
	}
	k.outcome = s.finish(stored)
	for _, queued := range tx.queue {
		if stored.Kind == kv.Array && queued.cmd.FullName == "select" { // The client counts on the new database.
			s.selectDB(queued.args)
		}
	}
}

// sortOnce covers a SORT with patterns, which runs as several commands. once may be nil.
func (s *scope) sortOnce(sort generic.PatternSort, once *kv.Once) kv.Reply {
	if once == nil {
		return s.sort(sort)
	}
	p, _ := once.Run(s.exec, func() (kv.Reply, bool) { return s.sort(sort), false })
	return p
}

// hasStoredReply says whether the record of an EXEC has the reply of a queued command. Messages are
// not sent again, and commands on the connection, such as CLIENT SETNAME, simply run again.
func hasStoredReply(cmd *command.Command) bool { return transactional(cmd) && !cmd.Publishes() }

// dataReplies returns what the record of an EXEC keeps. A wide batch stores the same.
func (tx *transaction) dataReplies() (replies []kv.Reply) {
	for i := range tx.queue {
		if hasStoredReply(tx.queue[i].cmd) {
			replies = append(replies, tx.queue[i].reply)
		}
	}
	return replies
}

// finishReplay hands the stored replies of a replayed EXEC to its commands. It waits for the commit,
// since another attempt might have to run the queue and send its messages after all.
func (k *call) finishReplay() {
	if k == nil || k.tx == nil || k.tx.script != nil || !k.tx.replayed && !k.tx.watchChanged {
		return
	}
	stored := k.reply.Items
	if k.reply.Kind == kv.Array && len(stored) != len(k.tx.dataReplies()) {
		k.reply = reply.Error(errStoredReply)
	}
	if k.reply.Kind != kv.Array {
		k.tx = nil
		return
	}
	for i := range k.tx.queue {
		switch queued := &k.tx.queue[i]; {
		case hasStoredReply(queued.cmd):
			queued.outcome = outcome{reply: stored[0]}
			stored = stored[1:]
		case queued.counts:
			queued.outcome = outcome{reply: reply.Int(0)}
		}
	}
}

// recordChangedWatch follows an EXEC whose watched key has changed. An earlier copy may have made
// that change, and then its reply counts. Otherwise nil is stored, so that no late copy runs.
func (ch *chain) recordChangedWatch(k *call) error {
	tx := k.tx
	tx.watchChanged = true
	tx.request = coordinator.Request{Keys: []kv.Key{tx.once.RecordKey()}}
	return ch.commitAlone()
}

// finishOnce stores the timeout of a blocking command, so that no late copy takes an element. That
// takes one more attempt, which may still find one.
func (b *blockedCall) finishOnce() kv.Reply {
	last := *b.cmd.Once
	last.Waits = false
	cmd := b.cmd
	cmd.Once = &last
	p := b.exec(cmd)[0]
	if p.Kind == kv.Nil {
		return kv.Reply{Kind: kv.NilArray}
	}
	return p
}
