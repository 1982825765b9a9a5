package store

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"sort"
	"time"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	flatbuffers "github.com/google/flatbuffers/go"

	"shardkv/internal/version"
	"shardkv/internal/wire"
)

// A table file of Badger (table/builder.go): blocks, index, index length,
// checksum of the index, length of that. We read it ourselves, because Badger's
// own check maps the whole file, panics where a footer is cut, and takes a block
// that fails its checksum for the end of the table.
const maxTableIndex = 256 << 20 // bytes

// tableIndex is the checked index of a table file.
type tableIndex struct {
	*fb.TableIndex
	size int64 // of the file
}

func tablePath(dir string, id uint64) string { return table.NewFilename(id, dir) }

// tablesFrom leaves out the first tables of a run, which have only keys below one.
func tablesFrom(tables []*table.Table, key []byte) []*table.Table {
	return tables[sort.Search(len(tables), func(i int) bool { return y.CompareKeys(tables[i].Biggest(), key) >= 0 }):]
}

// blocks are those of an open table, and alias its mapping. Who keeps them saves the way from
// the table to its index, which leads over four pages of memory.
type blocks struct {
	table *table.Table
	data  []byte
	index flatbuffers.Table
	list  flatbuffers.UOffsetT // where index has the vector of their places
	count int
}

func blocksOf(t *table.Table) blocks {
	const offsetsField = 4 // Badger's fb/TableIndex.go
	index := fetchIndex(t).Table()
	field := flatbuffers.UOffsetT(index.Offset(offsetsField))
	if field == 0 {
		return blocks{table: t}
	}
	return blocks{table: t, data: t.Data, index: index, list: index.Vector(field), count: index.VectorLen(field)}
}

// place returns what the index says of a block.
func (l *blocks) place(i int) (at fb.BlockOffset) {
	at.Init(l.index.Bytes, l.index.Indirect(l.list+flatbuffers.UOffsetT(i)*flatbuffers.SizeUOffsetT))
	return at
}

// find returns, of the blocks from one up to another, which is left out, the last that does not
// begin above a key, or else the first. If they are all, the first entry that is not below the
// key is in that block, or begins the next one.
func (l *blocks) find(key []byte, from, to int) int {
	return from + sort.Search(to-from-1, func(i int) bool {
		at := l.place(from + i + 1)
		return y.CompareKeys(at.KeyBytes(), key) > 0
	})
}

// places returns the part of the index that lies between what it says of two blocks.
func (l *blocks) places(i, j int) []byte {
	a, b := l.place(i), l.place(j)
	return l.index.Bytes[min(a.Table().Pos, b.Table().Pos):max(a.Table().Pos, b.Table().Pos)]
}

// bytes returns a block as it is stored, unchecked.
func (l *blocks) bytes(i int) []byte {
	at := l.place(i)
	return l.data[at.Offset():][:at.Len()]
}

// read checks a block, which aliases the mapping; ErrDamaged otherwise.
func (l *blocks) read(i int) (block, error) {
	b, err := openBlock(l.bytes(i))
	if err != nil {
		err = badFile(l.table.Filename(), fmt.Errorf("block %d: %w", i, err))
	}
	return b, err
}

// offsetOf returns where the block of a table begins that find finds for a key.
func offsetOf(t *table.Table, key []byte) int64 {
	l := blocksOf(t)
	at := l.place(l.find(key, 0, l.count))
	return int64(at.Offset())
}

// readTableIndex reads and checks the index at the end of a table file.
func readTableIndex(f *os.File) (tableIndex, error) {
	info, err := f.Stat()
	if err != nil {
		return tableIndex{}, err
	}
	end := info.Size()
	back := func(n int64) ([]byte, error) { // the n bytes before end
		if n < 0 || n > end || n > maxTableIndex {
			return nil, errors.New("is cut short or its footer is damaged")
		}
		end -= n
		p := make([]byte, n)
		_, err := f.ReadAt(p, end)
		return p, err
	}
	var p, sum, index []byte
	for _, step := range []func(){
		func() { p, err = back(4) },
		func() { sum, err = back(int64(binary.BigEndian.Uint32(p))) },
		func() { p, err = back(4) },
		func() { index, err = back(int64(binary.BigEndian.Uint32(p))) },
		func() { err = checkSum(index, sum) },
		func() {
			if len(index) < 8 { // nothing has the sum of nothing
				err = errors.New("is empty")
			}
		},
	} {
		if step(); err != nil {
			return tableIndex{}, fmt.Errorf("table index: %w", err)
		}
	}
	x := tableIndex{fb.GetRootAsTableIndex(index, 0), info.Size()}
	// Badger counts blocks, index, and what values take in its value logs.
	if int64(x.OnDiskSize()) != end+int64(len(index)) {
		return tableIndex{}, version.Unknown("table refers to a value log")
	}
	return x, nil
}

// checkEnd checks the index, the last block and the reserved rows of a table file.
func checkEnd(f *os.File) error {
	index, err := readTableIndex(f)
	if err != nil {
		return err
	}
	if _, err := index.block(f, index.OffsetsLength()-1); err != nil {
		return fmt.Errorf("last block: %w", err)
	}
	first, _ := index.block(f, 0) // damage here is reported when the block is read
	for i := range first.len() {
		e := first.entry(i, nil)
		if e.key[0] == ownRows && (!bytes.Equal(e.row(), metaKey) || !bytes.HasPrefix(e.value, []byte{metaVersion})) {
			return version.Unknown("reserved row %q of format %.1q", e.row(), e.value)
		}
	}
	return nil
}

func (x tableIndex) block(f *os.File, i int) (block, error) {
	var at fb.BlockOffset
	if i < 0 || !x.Offsets(&at, i) || int64(at.Offset())+int64(at.Len()) > x.size {
		return block{}, errors.New("not in the file")
	}
	b := make([]byte, at.Len())
	if _, err := f.ReadAt(b, int64(at.Offset())); err != nil {
		return block{}, err
	}
	return openBlock(b)
}

// The fields of Badger's checksum message, in the encoding of Protocol Buffers.
const (
	algorithmTag = 1 << 3 // absent or 0: CRC32C
	sumTag       = 2 << 3
)

// appendSum appends the checksum message for data, and its length.
func appendSum(b, data []byte) []byte {
	start := len(b)
	b = binary.AppendUvarint(append(b, sumTag), uint64(crc32.Checksum(data, castagnoli)))
	return binary.BigEndian.AppendUint32(b, uint32(len(b)-start))
}

// checkSum compares data with a checksum message.
func checkSum(data, message []byte) error {
	var algorithm, sum uint64
	for r := wire.NewReader(message); r.Len() > 0; {
		tag, v := r.Byte(), r.Uvarint()
		switch tag {
		case algorithmTag:
			algorithm = v
		case sumTag:
			sum = v
		default:
			return errors.New("unreadable checksum")
		}
		if r.Err() != nil {
			return errors.New("unreadable checksum")
		}
	}
	if algorithm == uint64(pb.Checksum_XXHash64) && y.CalculateChecksum(data, pb.Checksum_XXHash64) == sum {
		return version.Unknown("checksum algorithm XXHash64")
	}
	if algorithm != 0 || uint64(crc32.Checksum(data, castagnoli)) != sum {
		return errors.New("wrong checksum")
	}
	return nil
}

// checkTable reads a table file and checks every block, pacing itself. A file
// that was merged meanwhile, and is deleted or written over, is fine: fs.ErrNotExist.
func checkTable(ctx context.Context, path string, pace *pacer) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	fault := func(err error) error {
		if info, serr := os.Stat(path); errors.Is(serr, fs.ErrNotExist) || serr == nil && info.Size() == 0 {
			return fs.ErrNotExist // compacted away while we read it; Badger cuts before it removes
		}
		return badFile(path, err)
	}
	index, err := readTableIndex(f)
	if err != nil {
		return fault(err)
	}
	var at fb.BlockOffset
	var buf []byte
	for i := range index.OffsetsLength() {
		if !index.Offsets(&at, i) {
			return fault(fmt.Errorf("no block %d", i))
		}
		n := int(at.Len())
		if int64(at.Offset())+int64(n) > index.size {
			return fault(fmt.Errorf("block %d lies behind the end", i))
		}
		if cap(buf) < n {
			buf = make([]byte, n)
		}
		if _, err := io.ReadFull(io.NewSectionReader(f, int64(at.Offset()), int64(n)), buf[:n]); err != nil {
			return fault(err)
		}
		if _, err := openBlock(buf[:n]); err != nil {
			return fault(fmt.Errorf("block %d: %w", i, err))
		}
		if err := pace.spend(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// pacer keeps a reader to a rate. The zero value does not.
type pacer struct {
	bytesPerSecond int64
	owed           int64
}

// paceStep is how many bytes go between two pauses.
const paceStep = 1 << 20

func (p *pacer) spend(ctx context.Context, n int) error {
	if p.owed += int64(n); p.owed < paceStep {
		return nil
	}
	owed := p.owed
	p.owed = 0
	if p.bytesPerSecond <= 0 {
		return ctx.Err()
	}
	pause := time.Duration(float64(owed) / float64(p.bytesPerSecond) * float64(time.Second))
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(pause):
		return nil
	}
}
