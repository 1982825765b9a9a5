package pubsub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/wire"
)

// Sizes of a payload, in bytes.
const (
	maxPayload = 64 << 20
	// largePayload is the size beyond which a message travels alone and in parts,
	// so that other calls pass between them.
	largePayload = 4 << 20
)

// partTimeout is how long a node waits for the next part of a message.
const partTimeout = 2 * sendTimeout

var (
	errNoRoom    = errors.New("no memory for the message")
	errNoPartial = errors.New("the message is not being received")
)

// roomIn returns how much of the clients' pool large messages may take while they arrive.
func roomIn(pool int64) int64 { return pool / 2 }

// LargestPayload returns what CheckSize allows on a node whose clients have a pool of some size.
func LargestPayload(pool int64) int64 { return min(max(roomIn(pool), largePayload), maxPayload) }

// CheckSize returns the error reply for a payload that cannot be published.
func (b *Broker) CheckSize(payload []byte) error {
	switch size := int64(len(payload)); {
	case size <= largePayload:
		return nil
	case size > maxPayload:
		return fmt.Errorf("ERR a message may have %d MiB: send a smaller one", maxPayload>>20)
	case size > b.room:
		return errors.New("ERR a message may take half of memory.client_output: send a smaller one, or raise that")
	}
	return nil
}

func (m *Message) large() bool { return len(m.Payload) > largePayload }

// sendParts sends a large message as one batch in several calls, and returns the last answer.
func (o *outbox) sendParts(m *Message) (counts []byte, err error) {
	seq, offset := o.broker.seq.Add(1), 0
	for payload := range slices.Chunk(m.Payload, batchBytes) {
		part := Message{Kind: m.Kind, Channel: m.Channel, Payload: payload}
		header := wire.AppendUvarints(nil, o.broker.epoch, seq, uint64(len(m.Payload)), uint64(offset))
		counts, err = o.call(partCall, part.append(header))
		if err != nil {
			return nil, err
		}
		offset += len(payload)
	}
	return counts, nil
}

// partial is a message whose parts are arriving. The capacity of its payload is the whole size.
type partial struct {
	*Message
	expiry *time.Timer
}

// servePart takes a part of a message. After the last one it delivers the message, and answers
// as servePublish does.
func (b *Broker) servePart(_ context.Context, from string, req []byte) (counts []byte, err error) {
	r := wire.NewReader(req)
	epoch, seq := r.Uvarint(), r.Uvarint()
	size, offset := r.Int(maxPayload), r.Int(maxPayload)
	part := readMessage(r)
	if err := r.Close(); err != nil {
		return nil, err
	}
	s := b.sourceOf(from)
	s.mu.Lock()
	defer s.mu.Unlock()
	b.noteBatch(from, epoch)
	if offset == 0 && (epoch != s.epoch || seq > s.seq) {
		if err := b.beginPartial(s, part, size); err != nil {
			return nil, err
		}
		s.epoch, s.seq = epoch, seq
	}
	p := s.partial
	if p == nil || epoch != s.epoch || seq != s.seq || offset+len(part.Payload) > cap(p.Payload) {
		return nil, errNoPartial
	}
	if offset == len(p.Payload) { // Otherwise the part is a repeated one.
		p.Payload = append(p.Payload, part.Payload...)
		p.expiry.Reset(partTimeout)
	}
	if len(p.Payload) < cap(p.Payload) {
		return nil, nil
	}
	b.endPartial(s)
	return wire.AppendUvarints(nil, uint64(b.index.deliver(p.Message))), nil
}

// beginPartial takes the memory for a message. It does not wait for it, since publishers
// that hold this node's memory may be waiting for the sender's node.
func (b *Broker) beginPartial(s *source, first *Message, size int) error {
	b.endPartial(s)
	if b.arriving.Held()+int64(size) > b.room {
		return errNoRoom
	}
	b.arriving.Charge(int64(size))
	p := &partial{Message: &Message{Kind: first.Kind, Channel: first.Channel, Payload: make([]byte, 0, size)}}
	p.expiry = time.AfterFunc(partTimeout, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.partial == p {
			b.endPartial(s)
		}
	})
	s.partial = p
	return nil
}

func (b *Broker) endPartial(s *source) {
	if p := s.partial; p != nil {
		p.expiry.Stop()
		b.arriving.Shrink(int64(cap(p.Payload)))
		s.partial = nil
	}
}
