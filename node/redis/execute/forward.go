package execute

import (
	"context"
	"encoding/binary"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
	"shardkv/node/access/acl"
	"shardkv/node/messaging/pubsub"
	"shardkv/node/redis/forward"
)

// Scripts that write run at the leader of their keys, with the commands that share their chain.
// The leader sends back whatever is unusual, and the client's node then runs it itself. So limits
// and errors are always those of that node. See internal/txn/DESIGN.md.

// findAnchor sets the anchor of a single write, which would otherwise make scripts lose attempts.
func (c *conn) findAnchor(items []item) {
	it := &items[0]
	if len(items) > 1 || !c.config.advisor.AnchorsCommands() || !it.onData() || !it.data.IsWrite() || !txn.FitsWide(it.data) {
		return
	}
	if anchor, ok := c.config.advisor.AnchorOfCommand(it.data.AllKeys()[0]); ok {
		it.anchor = new(anchor)
	}
}

// anchorOf returns the key at whose leader some items should queue, wherever their other keys are.
func (c *conn) anchorOf(items []item) (kv.Key, bool) {
	if items[0].anchor != nil {
		return *items[0].anchor, true
	}
	first := slices.IndexFunc(items, func(it item) bool { return it.script() != nil })
	if first < 0 {
		return kv.Key{}, false
	}
	return c.config.advisor.AnchorOfScript(items[first].call.tx.request.Keys)
}

// noteSuccess lets single writes follow the anchor of a script over several groups.
func (ch *chain) noteSuccess() {
	c, first := ch.conn, ch.items[0]
	if first.script() == nil {
		return
	}
	if anchor, ok := c.anchorOf(ch.items); ok && c.session.open().SpansGroups(first.call.tx.request.Keys) {
		c.config.advisor.NoteSpanning(anchor)
	}
}

// routingKeys returns the keys that must share a leader for some items to be forwarded.
func (c *conn) routingKeys(items []item) []kv.Key {
	if anchor, ok := c.anchorOf(items); ok {
		return []kv.Key{anchor}
	}
	return requestFor(items).Keys
}

// forward has the leader of the chain's anchor or keys run it, and fills in its outcomes.
func (ch *chain) forward(ctx context.Context) error {
	ch.forwarded = true
	c, keys := ch.conn, ch.request().Keys
	body := ch.encodeRequest(c.client.User(), c.client.DB(), c.config.Tracking.Active()) // now, since the sending may outlast the items
	send := c.session.open().Forward
	if ch.mayBeConfined() {
		body = append(body, forward.Confined)
		send = c.session.open().ForwardConfined
	}
	result, err := send(ctx, keys, func(ctx context.Context, node string, receipt txn.Receipt) ([]byte, error) {
		return c.config.outbox.Ask(ctx, node, keys[0], append(receipt.Append(nil), body...))
	})
	if err != nil {
		return err
	}
	written, ok := ch.readResult(result)
	if !ok {
		ch.ran = len(ch.items)
		return txn.ErrInDoubt
	}
	c.invalidateWritten(written)
	return nil
}

// mayBeConfined says whether the chain is expected to write only to the shards of its keys.
func (ch *chain) mayBeConfined() bool {
	config := ch.conn.config
	return !slices.ContainsFunc(ch.items, func(it item) bool { return it.script() != nil && config.outbox.Unconfined(it.script().name) })
}

// encodeRequest returns what follows the receipt in the request that forwards a chain. With
// listsWritten, the result names the written keys, for the sender's clients that track.
func (ch *chain) encodeRequest(user *acl.User, db uint8, listsWritten bool) []byte {
	b := user.Append(make([]byte, 0, 1024))
	b = wire.AppendBool(append(b, db), listsWritten)
	b = binary.AppendUvarint(b, uint64(len(ch.items)))
	for _, it := range ch.items {
		switch e := it.script(); {
		case it.onData():
			b = it.data.Append(append(b, forward.ItemData))
		case e == nil:
			b = append(b, forward.ItemAtSender)
		default:
			script := forward.Script{Function: it.call.cmd.IsFCall(), ReadOnly: e.readOnly, Name: e.name, Args: it.call.args[2:], Predicted: e.predicted}
			script.Once = it.call.tx.once
			b = script.AppendItem(b)
		}
	}
	return b
}

// appendResult encodes the outcomes of the items that ran. It returns false if one cannot travel.
func (ch *chain) appendResult(b []byte, written map[kv.Key]bool) ([]byte, bool) {
	b = binary.AppendUvarint(b, uint64(ch.ran))
	for i, it := range ch.items[:ch.ran] {
		switch {
		case it.onData():
			b = ch.replies[i].Append(b)
		case it.script() == nil:
		case forClientsOnly(it.call.reply):
			return nil, false
		default:
			b = binary.AppendUvarint(it.call.reply.Append(b), uint64(len(it.call.messages)))
			for _, m := range it.call.messages {
				b = wire.AppendBytes(wire.AppendBytes(append(b, byte(m.Kind)), m.Channel), m.Payload)
			}
		}
	}
	b = binary.AppendUvarint(b, uint64(len(written)))
	for key := range written {
		b = wire.AppendString(append(b, key.DB), key.Name)
	}
	return b, len(b) <= txn.MaxReceipt
}

func forClientsOnly(p kv.Reply) bool {
	return p.Kind == kv.Verbatim || p.Kind == kv.Push || slices.ContainsFunc(p.Items, forClientsOnly)
}

// readResult fills in what appendResult has encoded, and returns the written keys.
func (ch *chain) readResult(result []byte) (written map[kv.Key]bool, ok bool) {
	r := wire.NewReader(result)
	ch.ran = r.Int(len(ch.items))
	for i, it := range ch.items[:ch.ran] {
		if it.onData() {
			ch.replies[i] = kv.ReadReply(r)
		} else if it.script() != nil {
			it.call.outcome = outcome{reply: kv.ReadReply(r)}
			for range r.Count(3) {
				it.call.messages = append(it.call.messages, pubsub.Message{Kind: pubsub.Kind(r.Byte()), Channel: r.Bytes(), Payload: r.Bytes()})
			}
		}
	}
	for range r.Count(2) {
		if written == nil {
			written = map[kv.Key]bool{}
		}
		written[kv.Key{DB: r.Byte(), Name: r.String()}] = true
	}
	return written, r.Close() == nil && ch.ran > 0
}
