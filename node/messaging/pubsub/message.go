package pubsub

import (
	"bytes"
	"net/netip"

	"shardkv/internal/wire"
)

const messageOverhead = 96 // bytes of memory for a queued message, beside its text

// Message is what a client publishes.
type Message struct {
	Kind    Kind // Channel or ShardChannel
	Channel []byte
	Payload []byte
	DryRun  bool // only count the receivers

	// Key is not nil in a keyspace notification, which only those who may read that key get.
	Key []byte
	// To is not nil in an event of Sentinel, which only clients of some addresses get. It stays on this node.
	To func(client netip.Addr) bool

	holders *holders // not nil if it is Shared
}

func (m *Message) size() int64 { return int64(len(m.Channel) + len(m.Payload) + messageOverhead) }

// clone copies a message, so that a queue does not retain the buffer that it came in.
func (m *Message) clone() *Message {
	return &Message{Kind: m.Kind, Channel: bytes.Clone(m.Channel), Payload: bytes.Clone(m.Payload), DryRun: m.DryRun, To: m.To}
}

func (m *Message) append(b []byte) []byte {
	b = wire.AppendBytes(wire.AppendUvarints(b, uint64(m.Kind)), m.Channel)
	return wire.AppendBool(wire.AppendBytes(b, m.Payload), m.DryRun)
}

func readMessage(r *wire.Reader) *Message {
	return (&Message{Kind: readKind(r), Channel: r.Bytes(), Payload: r.Bytes(), DryRun: r.Bool()}).clone()
}

func readKind(r *wire.Reader) Kind { return Kind(r.Int(int(kinds - 1))) }
