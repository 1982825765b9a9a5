package execute

import (
	"encoding/binary"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/transport"
	"shardkv/internal/txn"
	"shardkv/internal/wire"
	"shardkv/node/internal/acl"
	"shardkv/node/internal/coordinator"
	"shardkv/node/internal/peercall"
	"shardkv/node/internal/pubsub"
)

// forwardCall has a request for each chain, and an answer to each.
var forwardCall = peercall.New(transport.KindForward, byteStrings, byteStrings)

var byteStrings = peercall.Wire(func(b []byte, list [][]byte) []byte {
	b = binary.AppendUvarint(b, uint64(len(list)))
	for _, item := range list {
		b = wire.AppendBytes(b, item)
	}
	return b
}, func(r *wire.Reader) [][]byte {
	list := make([][]byte, r.Int(maxPerMessage))
	for i := range list {
		list[i] = r.Bytes()
	}
	return list
})

// What a step of a request is.
const (
	stepAtSender = iota // the sender answers it, such as a PUBLISH
	stepData
	stepScript
)

// The first byte of an answer.
const (
	forwardDone    = iota // the result follows
	forwardRefused        // nothing has taken effect; the name of a script that should stay home may follow
	forwardInDoubt
)

// forwardRequest is a chain with what its leader must know of the client.
type forwardRequest struct {
	user         *acl.User
	db           uint8
	listsWritten bool // the result names the written keys, for the sender's clients that track
	steps        []step
}

// encode returns what follows the receipt in a request.
func (q *forwardRequest) encode() []byte {
	b := q.user.Append(make([]byte, 0, 1024))
	b = wire.AppendBool(append(b, q.db), q.listsWritten)
	b = binary.AppendUvarint(b, uint64(len(q.steps)))
	for _, s := range q.steps {
		switch {
		case s.onData():
			b = s.data.Append(append(b, stepData))
		case s.script() == nil:
			b = append(b, stepAtSender)
		default:
			b = appendScript(append(b, stepScript), s.call)
		}
	}
	return b
}

// appendScript names a script by its digest, and adds the keys that it is expected to use without declaring them.
func appendScript(b []byte, k *call) []byte {
	e := k.tx.script
	b = wire.AppendString(wire.AppendBool(wire.AppendBool(b, k.cmd.IsFCall()), e.readOnly), e.name)
	b = binary.AppendUvarint(b, uint64(len(k.args)-2))
	for _, arg := range k.args[2:] {
		b = wire.AppendBytes(b, arg)
	}
	return wire.AppendStrings(b, e.predicted)
}

// forwardedScript is what appendScript wrote.
type forwardedScript struct {
	function, readOnly bool
	args               [][]byte // as those of EVALSHA or FCALL
	predicted          []string
}

func readScript(r *wire.Reader) forwardedScript {
	f := forwardedScript{function: r.Bool(), readOnly: r.Bool()}
	name := r.Bytes()
	f.args = make([][]byte, 2+r.Count(1))
	f.args[1] = name
	for i := range f.args[2:] {
		f.args[2+i] = r.Bytes()
	}
	f.predicted = r.Strings()
	if len(f.args) < 3 {
		r.Fail("script without its number of keys")
	}
	return f
}

// readForwardAnswer returns the result, or the error of a coordinator.Forward.
func (c *Config) readForwardAnswer(answer []byte) ([]byte, error) {
	switch {
	case len(answer) > 0 && answer[0] == forwardDone:
		return answer[1:], nil
	case len(answer) == 0 || answer[0] != forwardRefused:
		return nil, txn.ErrInDoubt
	case len(answer) > 1:
		c.scriptHints.keepHome(string(answer[1:]))
	}
	return nil, coordinator.ErrNotForwarded
}

// appendResult encodes the outcomes of the steps that ran. It returns false if one cannot travel.
func (ch *chain) appendResult(b []byte, written map[kv.Key]bool) ([]byte, bool) {
	b = binary.AppendUvarint(b, uint64(ch.ran))
	for i, s := range ch.steps[:ch.ran] {
		switch {
		case s.onData():
			b = ch.replies[i].Append(b)
		case s.script() == nil:
		case forClientsOnly(s.call.reply):
			return nil, false
		default:
			b = binary.AppendUvarint(s.call.reply.Append(b), uint64(len(s.call.messages)))
			for _, m := range s.call.messages {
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
	ch.ran = r.Int(len(ch.steps))
	for i, s := range ch.steps[:ch.ran] {
		if s.onData() {
			ch.replies[i] = kv.ReadReply(r)
		} else if s.script() != nil {
			s.call.outcome = outcome{reply: kv.ReadReply(r)}
			for range r.Count(3) {
				s.call.messages = append(s.call.messages, pubsub.Message{Kind: pubsub.Kind(r.Byte()), Channel: r.Bytes(), Payload: r.Bytes()})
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
