package payload

import (
	"errors"

	"shardkv/internal/kv"
	"shardkv/internal/rdb"
)

const (
	textFooter  = "ERR DUMP payload version or checksum are wrong"
	textBadData = "ERR Bad data format"
)

// maxTranslated bounds the items that are held for a log entry, with kv.RowOverhead for each.
// A larger key is only measured, so that its transaction can wait for the memory.
const maxTranslated = kv.MaxValue

// maxParts bounds the parts of such an item, which take far more memory once they are read.
const maxParts = 4096

// errStop ends the decoding of a payload whose command is refused anyway.
var errStop = errors.New("stopped")

// translate turns a client's RESTORE into a kv.Restore. It leaves the payload to Unpack, so that
// finding the key and checking the user's rights cost little.
func translate(s *kv.Stage) [][]byte {
	r := readOptions(s)
	r.Form, r.Body = kv.RestorePayload, s.Args[2:3]
	return r.Args()
}

// Unpack prepares a parsed RESTORE for its execution. It replaces the payload by its items, or measures
// a large one. It reserves the memory for that first, which the caller gives back. An error is that of
// reserve, or a *kv.Refusal.
func Unpack(cmd kv.Command, reserve rdb.Reserver) (kv.Command, error) {
	r, _ := kv.ReadRestore(cmd.Args)
	u := unpacker{reserve: reserve}
	summary, err := rdb.DecodeWithin(r.Body[0], u.hold, u.add)
	r.Type = summary.Type
	limits := cmd.Parser().Limits
	switch tooLarge := errors.As(err, new(rdb.TooLarge)); {
	case u.denied != nil:
		return cmd, u.denied
	case err == rdb.ErrManyPending:
		return cmd, &kv.Refusal{Text: "ERR the stream is too large: " + err.Error()}
	case err == errStop, err == rdb.ErrExpands:
		return cmd, &kv.Refusal{Text: kv.TextTxCommand}
	case tooLarge && r.Type == kv.String:
		return cmd, &kv.Refusal{Text: limits.String.Text}
	case tooLarge:
		return cmd, &kv.Refusal{Text: limits.Element.Text}
	case err == rdb.ErrFooter:
		r.Form, r.Body = kv.RestoreRefused, [][]byte{[]byte(textFooter)}
	case errors.As(err, new(rdb.Unreadable)):
		r.Form, r.Body = kv.RestoreRefused, [][]byte{[]byte(textBadData + ": " + err.Error())}
	case err != nil:
		r.Form, r.Body = kv.RestoreRefused, [][]byte{[]byte(textBadData)}
	case u.large: // its transaction decodes it again, before it makes copies of the writes
		r.Bytes, r.Items = max(u.size, u.held), int(summary.Items)
	default:
		r.Form, r.Body = kv.RestoreItems, u.items
	}
	cmd.Args = r.Args()
	return cmd, nil
}

// unpacker gathers the items of a payload until they prove too large for a log entry.
type unpacker struct {
	items [][]byte
	size  int
	large bool

	reserve        rdb.Reserver
	held, reserved int
	denied         error
}

func (u *unpacker) add(item [][]byte) error {
	bytes := itemBytes(item)
	u.size += bytes + kv.RowOverhead
	if u.size > kv.MaxTxBytes {
		return errStop
	}
	u.large = u.large || u.size > maxTranslated || len(item) > maxParts
	if u.large {
		return nil
	}
	if err := u.hold(bytes + len(item) + kv.RowOverhead); err != nil {
		return err
	}
	u.items = append(u.items, kv.AppendItem(make([]byte, 0, bytes+len(item)), item))
	return nil
}

// hold reserves a little ahead, so that few items have to ask.
func (u *unpacker) hold(bytes int) error {
	u.held += bytes
	if u.held > u.reserved {
		more := u.held - u.reserved + u.held/8
		u.denied = u.reserve(more)
		u.reserved += more
	}
	return u.denied
}

func readOptions(s *kv.Stage) kv.Restore {
	const textFrequency = "ERR Invalid FREQ value, must be >= 0 and <= 255"
	r := kv.Restore{Key: s.Args[0], TTL: s.Args[1]}
	idle, frequency := false, false
	for rest := s.Args[3:]; len(rest) > 0; rest = rest[1:] {
		switch word := rest[0]; {
		case kv.IsWord(word, "REPLACE"):
			r.Replace = true
		case kv.IsWord(word, "ABSTTL"):
			r.Absolute = true
		case kv.IsWord(word, "IDLETIME") && len(rest) > 1 && !frequency:
			idle, rest = true, rest[1:]
			s.AtLeast(rest[0], 0, "ERR Invalid IDLETIME value, must be >= 0")
		case kv.IsWord(word, "FREQ") && len(rest) > 1 && !idle:
			frequency, rest = true, rest[1:]
			if s.AtLeast(rest[0], 0, textFrequency) > 255 {
				s.Fail(textFrequency)
			}
		default:
			s.Fail(kv.TextSyntax)
		}
	}
	return r
}
