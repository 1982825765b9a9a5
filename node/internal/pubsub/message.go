package pubsub

import (
	"bytes"

	"shardkv/internal/wire"
)

const messageOverhead = 96 // bytes of memory for a queued message, beside its text

// Message is what a client publishes.
type Message struct {
	Kind    Kind // Channel or ShardChannel
	Channel []byte
	Payload []byte
	DryRun  bool // only count the receivers
}

func (m *Message) size() int64 { return int64(len(m.Channel) + len(m.Payload) + messageOverhead) }

// clone copies a message, so that a queue does not retain the buffer that it came in.
func (m *Message) clone() *Message {
	return &Message{m.Kind, bytes.Clone(m.Channel), bytes.Clone(m.Payload), m.DryRun}
}

func (m *Message) append(b []byte) []byte {
	b = wire.AppendBytes(wire.AppendUvarints(b, uint64(m.Kind)), m.Channel)
	return wire.AppendBool(wire.AppendBytes(b, m.Payload), m.DryRun)
}

func readMessage(r *wire.Reader) *Message {
	return (&Message{readKind(r), r.Bytes(), r.Bytes(), r.Bool()}).clone()
}

func readKind(r *wire.Reader) Kind { return Kind(r.Int(int(kinds - 1))) }
