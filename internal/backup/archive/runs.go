package archive

import (
	"bufio"
	"bytes"
	"cmp"
	"container/heap"
	"encoding/binary"
	"io"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// runBuffer is the memory for reading one run. A merge has up to maxChainPoints of them.
const runBuffer = 2 << 10

// run is the place in a temporary file of the items that one point has of a key, by ascending sort key.
// It begins with the encoding of the key's previous run, so only the last one is in memory.
// The zero value stands for none.
type run struct {
	Start, End int64
	Point      int64 // higher for a newer point
}

// add stores a record with sort keys. If it is the first of its point, r becomes a new run.
func (r *run) add(temp *tempFile, point int64, rec backup.Record) error {
	items, err := rec.DecodeItems()
	if err != nil {
		return err
	}
	var data, encoded []byte
	if r.End == 0 || r.End != temp.size || r.Point != point {
		data, _ = binary.Append(nil, binary.LittleEndian, r) // it has only numbers
		*r = run{Start: temp.size, Point: point}
	}
	for _, item := range items {
		encoded = kv.AppendItem(encoded[:0], item[1:])
		data = wire.AppendBytes(wire.AppendBytes(data, item[0]), encoded)
	}
	_, err = temp.append(data)
	r.End = temp.size
	return err
}

// runReader stands between a sort key and its item. Items may be large, so each is read only in its turn.
type runReader struct {
	in      *bufio.Reader
	point   int64
	sortKey []byte
}

func (r *runReader) readBytes() ([]byte, error) {
	size, err := binary.ReadUvarint(r.in)
	if err != nil {
		return nil, err
	}
	data := make([]byte, size)
	_, err = io.ReadFull(r.in, data)
	return data, err
}

// runMerge is a heap that yields the items of a key's runs by sort key, and for each the newest first.
type runMerge []*runReader

func mergeRuns(temp *tempFile, last run) (m runMerge, err error) {
	for at := last; at != (run{}); {
		r := &runReader{in: bufio.NewReaderSize(io.NewSectionReader(temp.file, at.Start, at.End-at.Start), runBuffer), point: at.Point}
		if err := binary.Read(r.in, binary.LittleEndian, &at); err != nil {
			return nil, err
		}
		r.sortKey, err = r.readBytes()
		if err != nil {
			return nil, err
		}
		heap.Push(&m, r)
	}
	return m, nil
}

// itemVersion is what a point has under a sort key.
type itemVersion struct {
	point int64
	item  [][]byte // nil for a deletion
}

// next calls fn for each version under the lowest sort key, newest first. m must not be empty.
func (m *runMerge) next(fn func(itemVersion)) error {
	for lowest := m.lowest(); m.Len() > 0 && bytes.Equal(m.lowest(), lowest); {
		r := (*m)[0]
		encoded, err := r.readBytes()
		if err != nil {
			return err
		}
		item, _ := kv.ReadItem(encoded)
		fn(itemVersion{r.point, item})
		r.sortKey, err = r.readBytes()
		switch err {
		case nil:
			heap.Fix(m, 0)
		case io.EOF:
			heap.Pop(m)
		default:
			return err
		}
	}
	return nil
}

func (m runMerge) lowest() []byte { return m[0].sortKey }

func (m runMerge) Len() int      { return len(m) }
func (m runMerge) Swap(i, j int) { m[i], m[j] = m[j], m[i] }
func (m *runMerge) Push(r any)   { *m = append(*m, r.(*runReader)) }

func (m runMerge) Less(i, j int) bool {
	return cmp.Or(bytes.Compare(m[i].sortKey, m[j].sortKey), cmp.Compare(m[j].point, m[i].point)) < 0
}

func (m *runMerge) Pop() any {
	last := (*m)[m.Len()-1]
	*m = (*m)[:m.Len()-1]
	return last
}
