package machine

import (
	"bytes"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// A dedup record holds the texts of errors, so replicas differ if their releases word one differently.
// From cluster version 6 on, hashes cover only an error's code. Below it they must equal those of
// older releases, which cover every byte.

// rewording changes the text of an error. nil keeps it.
type rewording func(text []byte) []byte

// hashedWording returns how errors enter a hash.
func (v *View) hashedWording() rewording {
	if v.version >= version.HashedErrorCodes {
		return codeOnly
	}
	return legacyWording(v.version) // Release 0.5.0 may have stored the row.
}

func codeOnly(text []byte) []byte {
	code, _, _ := bytes.Cut(text, []byte(" "))
	return code
}

func hasError(replies []kv.Reply) bool {
	return slices.ContainsFunc(replies, func(p kv.Reply) bool { return p.Kind == kv.Error })
}

// replies returns reworded replies, and leaves the given ones as they are.
func (reword rewording) replies(replies []kv.Reply) []kv.Reply {
	if reword == nil {
		return replies
	}
	replies = slices.Clone(replies)
	for i, p := range replies {
		if p.Kind == kv.Error {
			replies[i].Data = reword(p.Data)
		}
	}
	return replies
}

// record rewords an encoded dedup record that checkLane has accepted.
func (reword rewording) record(value []byte) []byte {
	if reword == nil {
		return value
	}
	rec, _ := readRecord(value)
	replies := readReplies(wire.NewReader(rec.Reply))
	if !hasError(replies) {
		return value
	}
	rec.Reply = appendReplies(nil, reword.replies(replies))
	return appendRecord(nil, rec)
}
