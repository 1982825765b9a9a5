package kv

import (
	"strconv"

	"shardkv/internal/version"
)

// Limits of a command that runs in a transaction, at its client's node. No log replays it. The
// sizes leave room for the overheads of 256 MiB of writes, and of a reply of 128 MiB.
const (
	MaxTxKeys  = 1 << 17
	MaxTxArgs  = 1<<20 - 1
	MaxTxBytes = 288 << 20 // of all arguments together, and of what is written
	MaxTxReply = 144 << 20
)

// Limits are the sizes that decide the outcome of a command during its execution. Replicas
// replay old entries, so those of a released cluster version never change. Handlers read
// them from their Stage.
type Limits struct {
	Reply      Limit
	String     Limit // a string
	Value      Limit // a string in one row, a field or a member
	Element    Limit // the value of an element row
	WriteReply Limit // the reply of a write
	Write      Limit // element rows that one command writes
	Scan       Limit // element rows that one write reads
}

// Limit is a number of bytes, and the error of a command that passes it.
type Limit struct {
	Bytes int
	Text  string
}

func limit(before string, bytes int, after string) Limit {
	return Limit{bytes, before + strconv.Itoa(bytes) + after}
}

var limitsV2 = Limits{
	String:     Limit{MaxValue, TextValueSize},
	Reply:      Limit{MaxReply, TextReplySize},
	Value:      limit("ERR string exceeds maximum allowed size (", 1_000_000, " bytes)"),
	Element:    Limit{1_040_000, "ERR string exceeds maximum allowed size (1000000 bytes)"},
	WriteReply: limit("ERR reply of a write exceeds maximum allowed size (", 1_040_000, " bytes); take fewer elements at a time"),
	Write:      limit("ERR command would write more than ", 16<<20, " bytes; work on fewer elements at a time"),
	Scan:       limit("ERR write would read more than ", 256<<20, " bytes; work on fewer elements at a time"),
}

var limitsV3 = func() Limits {
	l := limitsV2
	l.String = limit("ERR string exceeds maximum allowed size (", MaxString, " bytes)")
	l.Element = Limit{MaxLongRow, textLongValue}
	return l
}()

var limitsOf = [version.Latest + 1]*Limits{
	version.V1: &limitsV2, version.V2: &limitsV2, version.V3: &limitsV3, version.V4: &limitsV3, version.V5: &limitsV3,
	version.V6: &limitsV3, version.V7: &limitsV3, version.V8: &limitsV3, version.V9: &limitsV3,
}

var latest = limitsOf[version.Latest]

// txLimitsOf is limitsOf for a command in a transaction.
var txLimitsOf = [version.Latest + 1]*Limits{
	version.V1: widen(limitsV2), version.V2: widen(limitsV2), version.V3: widen(limitsV3), version.V4: widen(limitsV3), version.V5: widen(limitsV3),
	version.V6: widen(limitsV3), version.V7: widen(limitsV3), version.V8: widen(limitsV3), version.V9: widen(limitsV3),
}

func widen(l Limits) *Limits {
	l.Reply = Limit{MaxTxReply, TextTxReplySize}
	l.Write = limit("ERR command would write more than ", MaxTxBytes, " bytes; work on fewer elements at a time")
	l.Scan = limit("ERR write would read more than ", 1<<30, " bytes; work on fewer elements at a time")
	l.WriteReply = l.Reply
	return &l
}

// Oversized returns the refusal of a command that is too large to travel to its shard, or "".
func (c Command) Oversized() string {
	s := c.Op.Spec()
	switch {
	case len(c.Args) > s.maxArgs():
		return tooManyText(s)
	case c.longArgument():
		return TextValueSize
	case c.argBytes() > MaxCommand, c.isPacked():
		return textCommand
	case len(c.Args) > MaxKeys && len(c.Keys()) > MaxKeys:
		return textTooMany
	}
	return ""
}

// CheckTxKeys refuses a command that Parse has accepted only because it can run in pieces.
func (c Command) CheckTxKeys() error {
	if len(c.Args) > MaxTxKeys && c.Op.Spec().merge != nil {
		return &Refusal{textTxKeys}
	}
	return nil
}

// maxEntryRows is what an entry writes in a few tenths of a second, while its group waits.
const maxEntryRows = 16 << 10

// ManyRows says whether a command may write so many rows that it should run as a transaction in
// parts, although it fits an entry.
func (c Command) ManyRows() bool { return c.rows() > maxEntryRows }

// rows estimates the rows that a command with many arguments writes, and is 0 for any other.
func (c Command) rows() int {
	const few = 128
	if len(c.Args) <= few {
		return 0
	}
	return len(c.Args) * c.Op.Spec().RowsPerArg
}

func (c Command) argBytes() (n int) {
	for _, a := range c.Args {
		n += len(a)
	}
	return n
}

// NeedsTransaction says whether p refuses a logged write for a limit that a transaction does not have.
func NeedsTransaction(p Reply) bool {
	if p.Kind != Error {
		return false
	}
	l, text := &limitsV2, string(p.Data)
	return text == l.Reply.Text || text == l.WriteReply.Text || text == l.Write.Text || text == l.Scan.Text
}
