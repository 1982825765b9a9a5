package store

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"

	"shardkv/internal/base/durable"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/store/fault"
	"shardkv/store/lsm"
)

const (
	recordFile    = "CHECKPOINT"
	recordVersion = 3
	metaVersion   = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// record is what a checkpoint writes beside the rows: what they stand for, and
// what the MANIFEST must hold for that to be true.
type record struct {
	Meta     Meta
	Manifest lsm.ManifestSum
}

func (m Meta) append(b []byte) []byte {
	b = append(b, metaVersion)
	b = binary.AppendUvarint(b, m.Index)
	b = binary.AppendUvarint(b, m.Term)
	b = wire.AppendBytes(b, m.Membership)
	return binary.AppendUvarint(b, m.MembershipIndex)
}

func readMeta(r *wire.Reader) Meta {
	r.Version(metaVersion, "meta")
	m := Meta{Index: r.Uvarint(), Term: r.Uvarint()}
	if p := r.Bytes(); len(p) > 0 {
		m.Membership = append([]byte(nil), p...)
	}
	m.MembershipIndex = r.Uvarint()
	return m
}

func (c record) encode() []byte {
	b := []byte{recordVersion}
	b = c.Meta.append(b)
	b = binary.AppendUvarint(b, uint64(c.Manifest.Length))
	b = binary.BigEndian.AppendUint32(b, c.Manifest.Sum)
	b = binary.BigEndian.AppendUint32(b, c.Manifest.Head)
	return durable.Seal(b)
}

func decodeRecord(b []byte) (record, error) {
	if len(b) < 5 || crc32.Checksum(b[:len(b)-4], castagnoli) != binary.BigEndian.Uint32(b[len(b)-4:]) {
		return record{}, errors.New("wrong checksum")
	}
	r := wire.NewReader(b[:len(b)-4])
	r.Version(recordVersion, "checkpoint")
	c := record{Meta: readMeta(r)}
	c.Manifest = lsm.ManifestSum{Length: int64(r.Uvarint() & (1<<62 - 1)), Sum: r.Uint32(), Head: r.Uint32()}
	return c, unknown(r.Close())
}

// unknown classifies a failure to decode bytes that matched their checksum.
func unknown(err error) error {
	if err == nil || errors.Is(err, version.ErrUnknown) {
		return err
	}
	return version.Unknown("%s", strings.TrimPrefix(err.Error(), wire.ErrMalformed.Error()+": "))
}

// readRecord reads the checkpoint of a generation.
func readRecord(dir string) (record, error) {
	path := filepath.Join(dir, recordFile)
	b, err := os.ReadFile(path)
	if err != nil {
		return record{}, fault.OpenFailed(path, err)
	}
	c, err := decodeRecord(b)
	return c, fault.BadFile(path, err)
}
