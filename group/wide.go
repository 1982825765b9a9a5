package group

import (
	"slices"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// Every replica stores the replies to a wide batch, those of its reads too. A transaction stores
// none. So the leader refuses a batch that reads much, and its sender runs a transaction.

const (
	// A wide batch may read wideReadBytes, and wideReadBytesPerCommand more for each of its commands.
	wideReadBytes           = 8 << 10
	wideReadBytesPerCommand = 2 << 10

	// To measure the reads, the leader must execute them twice. So it does that only for measureFor
	// after it has met large ones.
	measureFor = time.Minute
)

func wideReadLimit(b machine.EncodedBatch) int {
	return wideReadBytes + b.Commands*wideReadBytesPerCommand
}

// noteWideReplies begins to measure wide batches if one had large replies.
func (g *Group) noteWideReplies(batches []machine.EncodedBatch, replies []machine.BatchReply) {
	for i, reply := range replies {
		if batches[i].WideKeys != nil && (kv.Reply{Items: reply.Replies}).Size() > wideReadLimit(batches[i]) {
			g.largeReadAt.Store(new(time.Now()))
		}
	}
}

// readsTooMuch says whether a wide batch should be refused. One in doubt passes, since only the
// dedup table can answer it.
func (g *Group) readsTooMuch(encoded machine.EncodedBatch) bool {
	last := g.largeReadAt.Load()
	if encoded.WideKeys == nil || last == nil || time.Since(*last) > measureFor {
		return false
	}
	b := machine.ReadBatch(wire.NewReader(encoded.Data))
	if b.InDoubt || !g.readsExceed(b.Commands, wideReadLimit(encoded)) {
		return false
	}
	g.largeReadAt.Store(new(time.Now()))
	return true
}

// readsExceed says whether the reads among some commands would now return more than so many bytes.
func (g *Group) readsExceed(cmds []kv.Command, bytes int) bool {
	rows, p, err := g.view()
	if err != nil {
		return false
	}
	defer rows.Close()
	for _, cmd := range cmds {
		if cmd.IsWrite() || len(cmd.Keys()) == 0 {
			continue
		}
		cmd.Room = kv.SmallRoom
		_, reply := p.View.Read(rows, p.View.Config().Map().Of(cmd.Keys()[0]), cmd)
		bytes -= reply.Size()
		if bytes < 0 || reply.Exceeds(cmd.Room) {
			return true
		}
	}
	return false
}

// getsSeparate says whether any batch should be refused because a command such as GETEX would store
// a long value as its reply. A transaction writes only the expiry. A batch in doubt passes here too.
func (g *Group) getsSeparate(encoded machine.EncodedBatch) bool {
	if !encoded.GetsEx {
		return false
	}
	rows, p, err := g.view()
	if err != nil {
		return false
	}
	defer rows.Close()
	b := machine.ReadBatch(wire.NewReader(encoded.Data))
	return !b.InDoubt && slices.ContainsFunc(b.Commands, func(cmd kv.Command) bool {
		id, _ := cmd.Shard(p.View.Config().Map())
		return cmd.GetsSeparate(p.View.Keyspace(rows, id), p.View.Clock())
	})
}
