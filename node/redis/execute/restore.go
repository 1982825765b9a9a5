package execute

import (
	"shardkv/internal/kv"
	"shardkv/internal/kv/payload"
	"shardkv/internal/resp"
	"shardkv/node/local/budget"
	"shardkv/node/redis/command"
)

// addRestore unpacks an admitted RESTORE. Its items count as the client's input until they are executed.
func (p *pipeline) addRestore(cmd *command.Command, data kv.Command, args [][]byte) {
	account := &p.conn.io.Account
	var reserved int64
	data, err := payload.Unpack(data, func(bytes int) error {
		if !account.Grow(int64(bytes), true) {
			return errNotQueued
		}
		reserved += int64(bytes)
		return nil
	})
	if err != nil {
		account.Release(reserved)
		p.reject(cmd, err)
		return
	}
	packed, _ := data.Packed()
	var kept int64
	if packed == 0 {
		kept = min(reserved, int64(argsSize(data.Args)))
	}
	account.Release(reserved - kept)
	p.addItem(item{data: data, sent: args[1:]})
	p.decoded += kept
	if packed > 0 || p.decoded > resp.BatchBytes {
		p.flush()
	}
}

// restore unpacks and runs an admitted RESTORE. The transaction takes its own memory for the writes.
func (s *scope) restore(data kv.Command) kv.Reply {
	var reserved int64
	defer func() { budget.From(s.ctx).Shrink(reserved) }()
	data, err := payload.Unpack(data, func(bytes int) error {
		if s.take(bytes) {
			reserved += int64(bytes)
		}
		return s.err
	})
	if err != nil {
		return s.fail(err)
	}
	return s.exec(data)
}
