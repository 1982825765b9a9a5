package feed

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// Entry is an entry of a feed's stream.
type Entry struct {
	Event kv.Event // 0 = a reset
	Text  []byte   // the key, or the reason of a reset
}

// The resets.
var (
	Start   = Entry{Text: []byte("start")}
	Flush   = Entry{Text: []byte("flush")}
	Deleted = Entry{Text: []byte("deleted")}
	Trimmed = Entry{Text: []byte("trimmed")}
	Lost    = Entry{Text: []byte("lost")}
)

// IsEntry says whether an item of the reply to XRANGE has the fields of an Entry.
func IsEntry(item kv.Reply) bool {
	fields := item.Items[1].Items
	return len(fields) == 4 && string(fields[0].Data) == "event" && slices.Contains([]string{"key", "reason"}, string(fields[2].Data))
}

// IsReset says whether the entry stands for events that the reader may have missed.
func (e Entry) IsReset() bool { return e.Event == 0 }

// Weight is about what the entry costs the log entry that adds it to the stream, in bytes.
func (e Entry) Weight() int { return entryOverhead + len(e.Text) }

// These are part of the log's format.
const (
	entryOverhead = 128
	// blockWeight ends a block. A block is relayed whole, so its entries must fit a command.
	blockWeight = 128 << 10
	// blockOverhead is about what a block's row takes beside its value.
	blockOverhead = 40
	// sameText is set in the event of a record that has the text of the one before.
	sameText = 0x80
)

// Block has the records that one log entry has added to an outbox. It is the log time, and then for
// each record its event and its text.
type Block []byte

// Size is by how much the block moves the offsets of its outbox.
func (b Block) Size() uint64 { return uint64(blockOverhead + len(b)) }

// Time returns the log time of the records.
func (b Block) Time() int64 { return wire.NewReader(b).Varint() }

// AppendEntries appends the entries that the records stand for. They alias the block.
func (b Block) AppendEntries(list []Entry) ([]Entry, error) {
	r := wire.NewReader(b)
	r.Varint()
	if r.Len() == 0 {
		return list, errors.New("block without records")
	}
	var e Entry
	for r.Len() > 0 && r.Err() == nil {
		code := r.Byte()
		e.Event = kv.Event(code &^ sameText)
		if code&sameText == 0 {
			e.Text = r.Bytes()
		}
		if !e.IsReset() && !Reported(e.Event) {
			r.Fail("event %d", e.Event)
		}
		list = append(list, e)
	}
	return list, r.Err()
}

// Builder makes a Block. The zero value is empty.
type Builder struct {
	block  Block
	last   Entry // its text aliases block
	weight int
}

// Add appends a record, and returns by how many bytes the outbox grows. A reset that repeats the last record is left out.
func (b *Builder) Add(now int64, e Entry) (grown int) {
	before := len(b.block)
	repeated := before > 0 && bytes.Equal(e.Text, b.last.Text)
	switch {
	case repeated && e.IsReset() && b.last.IsReset():
		return 0
	case repeated:
		b.block = append(b.block, byte(e.Event)|sameText)
	default:
		if before == 0 {
			b.block = binary.AppendVarint(make(Block, 0, 16+len(e.Text)), now)
			grown = blockOverhead
		}
		b.block = wire.AppendBytes(append(b.block, byte(e.Event)), e.Text)
		b.last.Text = b.block[len(b.block)-len(e.Text):]
	}
	b.last.Event = e.Event
	b.weight += e.Weight()
	return grown + len(b.block) - before
}

// Full says whether the block must be taken before the next Add.
func (b *Builder) Full() bool { return b.weight >= blockWeight }

// Take returns the block, or nil if it has no record, and begins the next.
func (b *Builder) Take() Block {
	block := b.block
	*b = Builder{}
	return block
}
