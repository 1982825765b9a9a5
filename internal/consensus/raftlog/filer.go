package raftlog

import (
	"reflect"

	"github.com/hashicorp/raft-wal/types"
)

// filer is raft-wal's, but its segments give up their write buffer once they are full.
// raft-wal reads a full segment through its writer, whose buffer is as large as the largest
// append: a log of large entries would take as much memory as disk.
type filer struct{ types.SegmentFiler }

// Create implements types.SegmentFiler.
func (f filer) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := f.SegmentFiler.Create(info)
	if err != nil {
		return nil, err
	}
	return segmentWriter{w}, nil
}

type segmentWriter struct{ types.SegmentWriter }

// Sealed implements types.SegmentWriter. raft-wal asks after each append, and exports no
// way to the buffer (segment/writer.go).
func (w segmentWriter) Sealed() (sealed bool, indexStart uint64, err error) {
	if sealed, indexStart, err = w.SegmentWriter.Sealed(); sealed {
		buffer := reflect.ValueOf(w.SegmentWriter).Elem().FieldByName("writer").FieldByName("commitBuf")
		*(*[]byte)(buffer.Addr().UnsafePointer()) = nil
	}
	return sealed, indexStart, err
}
