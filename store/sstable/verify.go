package sstable

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/dgraph-io/badger/v4/fb"

	"shardkv/internal/version"
	"shardkv/store/fault"
)

// maxIndexBytes bounds what a damaged footer can make us allocate.
const maxIndexBytes = 256 << 20

// VerifyEnds checks the index and the last block of a table file, which Badger
// reads when it opens and may panic over. It passes the entries of the first
// block to check, unless that block is damaged, which a later read reports.
func VerifyEnds(path string, codec Codec, check func(row, value []byte) error) error {
	f, err := os.Open(path)
	if err != nil {
		return fault.OpenFailed(path, err)
	}
	defer f.Close()
	r, err := newFileReader(f, codec)
	if err != nil {
		return fault.BadFile(path, err)
	}
	_, err = r.block(r.index.OffsetsLength() - 1)
	first, _ := r.block(0)
	for i := 0; i < first.len() && err == nil; i++ {
		e := first.entry(i, nil)
		err = check(e.Row(), e.Value)
	}
	return fault.BadFile(path, err)
}

// Verify checks every block of a table file and calls pace with its stored
// size. It returns fs.ErrNotExist if a compaction deletes or recycles the file meanwhile.
func Verify(path string, codec Codec, pace func(bytes int) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	r, bad := newFileReader(f, codec)
	for i := 0; bad == nil && i < r.index.OffsetsLength(); i++ {
		if bad = r.check(i); bad == nil {
			if err := pace(len(r.buf.stored)); err != nil {
				return err
			}
		}
	}
	// Table.DecrRef truncates a table before it removes it.
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return fs.ErrNotExist
	}
	return fault.BadFile(path, bad)
}

// fileReader reads a table without mapping it.
type fileReader struct {
	file  *os.File
	end   int64 // of the part that readBack has not consumed
	index *fb.TableIndex
	codec Codec
	buf   buffers
}

// newFileReader reads and checks the index.
func newFileReader(f *os.File, codec Codec) (*fileReader, error) {
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	r := &fileReader{file: f, codec: codec, end: info.Size()}
	sum, sumErr := r.readBack()
	index, err := r.readBack()
	if err = cmp.Or(sumErr, err, checkSum(index, sum)); err != nil {
		return nil, fmt.Errorf("table index: %w", err)
	}
	if len(index) < 8 { // a footer of zeros matches its checksum
		return nil, errors.New("table index: is empty")
	}
	r.index = fb.GetRootAsTableIndex(index, 0)
	// Badger counts the blocks, the index and the values in its value log.
	if int64(r.index.OnDiskSize()) != r.end+int64(len(index)) {
		return nil, version.Unknown("table refers to a value log")
	}
	return r, nil
}

// readBack consumes the last field of the file, which is followed by its length.
func (r *fileReader) readBack() ([]byte, error) {
	var length [4]byte
	if _, err := r.file.ReadAt(length[:], max(0, r.end-4)); err != nil {
		return nil, err
	}
	n := int64(binary.BigEndian.Uint32(length[:]))
	if r.end -= 4 + n; r.end < 0 || n > maxIndexBytes {
		return nil, errors.New("is cut short or its footer is damaged")
	}
	p := make([]byte, n)
	_, err := r.file.ReadAt(p, r.end)
	return p, err
}

// read puts block i, as it is stored, into the buffer and returns its handle.
func (r *fileReader) read(i int) (h fb.BlockOffset, err error) {
	if i < 0 || i >= r.index.OffsetsLength() || !r.index.Offsets(&h, i) || int64(h.Offset())+int64(h.Len()) > r.end {
		return h, fmt.Errorf("block %d is not in the file", i)
	}
	r.buf.stored = resize(r.buf.stored, int(h.Len()))
	_, err = r.file.ReadAt(r.buf.stored, int64(h.Offset()))
	return h, err
}

// check verifies block i. It need not decompress a block whose stored bytes have a checksum.
func (r *fileReader) check(i int) error {
	h, err := r.read(i)
	if err != nil {
		return err
	}
	if handleSum(&h) != 0 {
		err = checkStoredSum(&h, r.buf.stored)
	} else {
		_, _, err = r.buf.open(r.codec, h, r.buf.stored)
	}
	if err != nil {
		return fmt.Errorf("block %d: %w", i, err)
	}
	return nil
}

// block checks and returns block i, which is valid until the next call.
func (r *fileReader) block(i int) (b block, err error) {
	h, err := r.read(i)
	if err != nil {
		return b, err
	}
	if b, _, err = r.buf.open(r.codec, h, r.buf.stored); err != nil {
		err = fmt.Errorf("block %d: %w", i, err)
	}
	return b, err
}
