package kv

import (
	"bytes"
	"slices"
)

// From cluster version 3 on, the value of a collection's row may be longer than a stored row.
// It is cut into pieces of MaxElement bytes. The first is stored under the subkey, and the others
// in continuation rows, which lie above all other rows. A full piece may be continued, so no
// marker is needed. A Collection hides all this from the handlers, and everything below it,
// such as transactions and moves, sees ordinary rows.
const (
	MaxLongValue = 4_000_000      // bytes of a hash value, a list element or a stream's field
	MaxLongRow   = 4 * MaxElement // bytes of such a value with what its type adds
)

// continuationRows is their prefix. No shadow row has it, since no other subkey begins with shadowPrefix.
var continuationRows = []byte{shadowPrefix, shadowPrefix}

// pieceSub returns the subkey of the piece at an offset of a value.
func pieceSub(sub []byte, offset int) []byte {
	return slices.Concat(continuationRows, sub, []byte{byte(offset / MaxElement)})
}

// joinPieces returns the value that begins with a full piece. It is incomplete if the command fails.
func (c *Collection) joinPieces(sub, first []byte) []byte {
	pieces := [][]byte{first}
	for len(pieces[len(pieces)-1]) == MaxElement && !c.Stage.Failed() {
		next, _ := c.lookUp(pieceSub(sub, len(pieces)*MaxElement))
		if len(pieces)*MaxElement+len(next) > MaxLongRow {
			c.Stage.Fail(TextTorn)
			break
		}
		pieces = append(pieces, next)
	}
	return bytes.Join(pieces, nil)
}

// changePieces changes a row whose value had oldLen bytes, and its continuation rows.
func (c *Collection) changePieces(e Element, oldLen int) {
	for at := MaxElement; at < max(len(e.Value), oldLen); at += MaxElement {
		piece := Element{Sub: pieceSub(e.Sub, at), Delete: at >= len(e.Value)}
		if !piece.Delete {
			piece.Value = e.Value[at:min(at+MaxElement, len(e.Value))]
		}
		c.change(piece)
	}
	e.Value = e.Value[:min(len(e.Value), MaxElement)]
	if e.Delete {
		e.Freed = int32(len(e.Sub) + min(oldLen, MaxElement))
	}
	c.change(e)
}

// longElement says whether a command on collections has an argument that version 2 refuses.
func (c Command) longElement() bool {
	return c.Op.Spec().Run != nil && c.Op != OpLoad && slices.ContainsFunc(c.Args, func(a []byte) bool { return len(a) > MaxValue })
}
