package machine

import (
	"encoding/binary"
	"fmt"
	"slices"

	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/migrate"
)

const (
	chunkVersion   = 1
	chunkWithOther = 'o' // the version of a chunk that has Other rows
	minChunk       = 10  // bytes of the smallest one
)

// ChunkBytes is how many bytes of rows a chunk aims at: with one value of the
// largest size on top it stays well below the limit of a Raft entry.
const ChunkBytes = 512 << 10

// Chunk is a piece of a shard, from its donor to its new owner.
type Chunk struct {
	Shard shard.ID
	From  migrate.Cursor // the cursor that it continues; names the config
	Next  migrate.Cursor // the cursor after it
	Last  bool           // nothing follows
	Clock int64          // the donor's log time, ms; taken over with the last chunk
	Rows  []Row          // keys in walking order
	Lanes []LaneRecord   // the dedup table, by lane
	Other []Row          // rows of the kinds since cluster version 2; a Place begins with its tag

	// The rest is set in live moves only. Their Rows and Lanes begin with those that changed.
	Live    bool     // the donor still serves the shard
	Deleted [][]byte // rows to delete, each as its kind's tag and its place
	Resent  uint64   // how much of DataBytes is changes
	Backlog uint64   // bytes of changes that did not fit
}

// Restarts says whether the chunk tells the recipient to discard its partial copy.
func (c Chunk) Restarts() bool { return !c.Last && c.From.Begun() && !c.Next.Begun() }

// Row is a key as it is stored: its place (48-bit hash, then the key) and its
// value.
type Row struct{ Place, Value []byte }

// LaneRecord is an entry of a dedup table as it is stored.
type LaneRecord struct {
	Lane   shard.Lane
	Record []byte
}

// Append appends the encoding of c.
func (c Chunk) Append(b []byte) []byte {
	if len(c.Other) == 0 {
		b = append(b, chunkVersion)
	} else {
		b = appendRows(append(b, chunkWithOther), c.Other)
	}
	b = binary.AppendUvarint(b, uint64(c.Shard))
	b = c.From.Append(b)
	b = c.Next.Append(b)
	b = wire.AppendBool(b, c.Last)
	b = binary.AppendVarint(b, c.Clock)
	b = appendRows(b, c.Rows)
	b = binary.AppendUvarint(b, uint64(len(c.Lanes)))
	for _, l := range c.Lanes {
		b = appendLane(b, l.Lane)
		b = wire.AppendBytes(b, l.Record)
	}
	if c.Next.Journal != 0 {
		b = binary.AppendUvarint(binary.AppendUvarint(wire.AppendBool(b, c.Live), c.Resent), c.Backlog)
		b = binary.AppendUvarint(b, uint64(len(c.Deleted)))
		for _, name := range c.Deleted {
			b = wire.AppendBytes(b, name)
		}
	}
	return b
}

func appendRows(b []byte, rows []Row) []byte {
	b = binary.AppendUvarint(b, uint64(len(rows)))
	for _, row := range rows {
		b = wire.AppendBytes(wire.AppendBytes(b, row.Place), row.Value)
	}
	return b
}

func readRows(r *wire.Reader) (rows []Row) {
	for range r.Count(2) {
		rows = append(rows, Row{r.Bytes(), r.Bytes()})
	}
	return rows
}

// Size returns the bytes that Append adds, or some more.
func (c Chunk) Size() int {
	n := 64 + len(c.From.After) + len(c.Next.After)
	if c.From.Journal != 0 || c.Next.Journal != 0 {
		n += 7 * binary.MaxVarintLen64
	}
	for _, name := range c.Deleted {
		n += len(name) + 5
	}
	for _, row := range c.Rows {
		n += len(row.Place) + len(row.Value) + 10
	}
	for _, row := range c.Other {
		n += len(row.Place) + len(row.Value) + 10
	}
	for _, l := range c.Lanes {
		n += laneLen + len(l.Record) + 5
	}
	return n
}

// ReadChunk reads what Append wrote; rows alias the input. Rows and records
// that no donor stores are a fault, so that what passes can be applied.
func ReadChunk(r *wire.Reader) Chunk {
	c, _ := readChunk(r)
	return c
}

// readChunk also returns the fault of r if it is an unknown format, as opposed to
// broken framing.
func readChunk(r *wire.Reader) (c Chunk, unknown error) {
	var other []Row
	if v := r.Byte(); v == chunkWithOther {
		other = readRows(r)
	} else if r.Err() == nil && v != chunkVersion {
		r.Fail("chunk has format version %d, this program knows %d", v, chunkVersion)
		return c, r.Err()
	}
	c = Chunk{Shard: shard.ReadID(r), From: migrate.ReadCursor(r), Next: migrate.ReadCursor(r), Last: r.Bool(), Clock: r.Varint()}
	c.Rows, c.Other = readRows(r), other
	for range r.Count(laneLen + 1) {
		if lane := r.Take(laneLen); lane != nil {
			c.addLane(lane, r.Bytes())
		}
	}
	if c.Next.Journal != 0 {
		c.Live, c.Resent, c.Backlog = r.Bool(), r.Uvarint(), r.Uvarint()
		for range r.Count(2) {
			c.Deleted = append(c.Deleted, r.Bytes())
		}
	}
	if r.Err() != nil {
		return c, nil
	}
	for _, name := range c.Deleted {
		if err := checkName(name); err != nil {
			r.Fail("deletion in a chunk of shard %d: %v", c.Shard, err)
		}
	}
	for _, row := range c.Rows {
		if err := checkData(row.Place, row.Value); err != nil {
			r.Fail("key in a chunk of shard %d: %v", c.Shard, err)
		}
	}
	for _, l := range c.Lanes {
		if _, err := readRecord(l.Record); err != nil {
			r.Fail("record of lane %v: %v", l.Lane, err)
		}
	}
	for _, row := range c.Other {
		if err := checkOther(row); err != nil {
			r.Fail("row in a chunk of shard %d: %v", c.Shard, err)
		}
	}
	return c, r.Err()
}

func checkOther(row Row) error {
	if err := checkName(row.Place); err != nil {
		return err
	}
	kind := contentKind(row.Place[0])
	if kind.pack != nil {
		return fmt.Errorf("row of kind %q", kind.tag)
	}
	return kind.check(row.Place[1:], row.Value)
}

func (c *Chunk) addRow(place, value []byte) { c.Rows = append(c.Rows, Row{place, value}) }

func (c *Chunk) addLane(place, value []byte) {
	c.Lanes = append(c.Lanes, LaneRecord{laneOf(place), value})
}

// AppendChunks appends the encoding of a list of chunks.
func AppendChunks(b []byte, chunks []Chunk) []byte {
	size := binary.MaxVarintLen32
	for _, c := range chunks {
		size += c.Size()
	}
	b = binary.AppendUvarint(slices.Grow(b, size), uint64(len(chunks)))
	for _, c := range chunks {
		b = c.Append(b)
	}
	return b
}

// ReadChunks reads what AppendChunks wrote: no more chunks than there are shards.
func ReadChunks(r *wire.Reader) []Chunk {
	chunks, _ := readChunks(r)
	return chunks
}

// DecodeChunks is ReadChunks for a whole message. A chunk or row of an unknown
// format is a version.ErrUnknown; a truncated message is not.
func DecodeChunks(raw []byte) ([]Chunk, error) {
	r := wire.NewReader(raw)
	chunks, unknown := readChunks(r)
	if unknown != nil {
		return nil, version.Unknown("%v", unknown)
	}
	return chunks, r.Close()
}

func readChunks(r *wire.Reader) (chunks []Chunk, unknown error) {
	n := r.Count(minChunk)
	if n > shard.MaxShards {
		r.Fail("%d chunks", n)
	}
	for len(chunks) < n && r.Err() == nil {
		var c Chunk
		c, unknown = readChunk(r)
		chunks = append(chunks, c)
	}
	return chunks, unknown
}

// RefusedError says why a donor does not hand out a shard.
type RefusedError struct{ Outcome migrate.Outcome }

func (e *RefusedError) Error() string { return fmt.Sprintf("chunk refused: %v", e.Outcome) }

// Chunks returns the pieces that continue the shards of a list, in its order,
// until they hold about maxBytes together (at least one row); only the last may
// leave more of its shard. What it does not reach is for another call, and so is
// what it refuses: all that has neither a journal nor a freeze for this move. If
// that is the whole list it fails with a *RefusedError. r must show the rows that v
// stands for.
func (v *View) Chunks(r Reader, list []migrate.Place, maxBytes int) ([]Chunk, error) {
	return v.pieces(r, list, maxBytes, v.hasChunk)
}

// unfrozen returns the chunks of served shards that Chunks would return after a freeze.
func (v *View) unfrozen(r Reader, list []migrate.Place, maxBytes int) []Chunk {
	if !slices.ContainsFunc(list, func(at migrate.Place) bool { return v.leaving(at.Shard, at.Cursor.Num) }) {
		return nil
	}
	chunks, _ := v.pieces(r, list, maxBytes, func(at migrate.Place) migrate.Outcome {
		if v.leaving(at.Shard, at.Cursor.Num) {
			return migrate.Done
		}
		return v.hasChunk(at)
	})
	return slices.DeleteFunc(chunks, func(c Chunk) bool { return !v.leaving(c.Shard, c.From.Num) })
}

// pieces does the work of Chunks for the shards that answers has no objection to.
func (v *View) pieces(r Reader, list []migrate.Place, maxBytes int, answers func(migrate.Place) migrate.Outcome) (chunks []Chunk, err error) {
	for _, at := range list {
		if out := answers(at); out != migrate.Done {
			err = &RefusedError{out}
			continue
		}
		c := v.piece(r, at, maxBytes)
		chunks = append(chunks, c)
		if maxBytes -= c.Size(); maxBytes <= 0 || !c.Last {
			break
		}
	}
	if len(chunks) > 0 {
		err = nil
	}
	return chunks, err
}

// addRows adds about maxBytes of the rows after c.Next; done says that none is left.
func (v *View) addRows(r Reader, c *Chunk, maxBytes int) (done bool) {
	size := 0
	for _, kind := range contentKinds(v.version) {
		if kind.phase < c.Next.Phase {
			continue
		}
		if kind.phase > c.Next.Phase {
			c.Next.Phase, c.Next.After = kind.phase, ""
		}
		if size, done = v.fill(r, kind, c, size, maxBytes); !done {
			return false
		}
	}
	return true
}

// fill adds the next rows of one kind to a chunk that holds size bytes, up to
// maxBytes, and returns its new size. An empty chunk takes a row of any size.
// done says that no row of the kind is left.
func (v *View) fill(r Reader, kind rowKind, c *Chunk, size, maxBytes int) (_ int, done bool) {
	prefix := prefixOf(kind.tag, c.Shard, v.shards[c.Shard].birth)
	from := append(slices.Clone(prefix), c.Next.After...)
	if c.Next.After != "" {
		from = append(from, 0) // the least row above it
	}
	done = true
	r.Scan(prefix, from, func(row, value []byte) bool {
		place := row[prefixLen:]
		n := len(place) + len(value)
		if done = (size == 0 || size+n <= maxBytes) && known(r, row, kind.check(place, value)); done {
			size += n
			kind.addTo(c, slices.Clone(place), slices.Clone(value))
			c.Next.After = string(place)
		}
		return done
	})
	return size, done
}
