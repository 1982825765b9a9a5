package lsm

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/y"
	"google.golang.org/protobuf/proto"

	"shardkv/internal/version"
	"shardkv/store/fault"
	"shardkv/store/sstable"
)

// Badger's MANIFEST is a header, then change sets, each after its length and CRC32C.
const (
	manifestMagic   = "Bdgr"
	knownHeader     = manifestMagic + "\x00\x00\x00\x08" // the application's version, then Badger's
	manifestHeader  = len(knownHeader)
	manifestFraming = 8
)

// tempSuffix ends the name of a temporary MANIFEST. durable.WriteFile uses the same.
const tempSuffix = ".tmp"

// appendSet appends a change set with its framing.
func appendSet(b []byte, changes []*pb.ManifestChange) ([]byte, error) {
	set, err := proto.Marshal(&pb.ManifestChangeSet{Changes: changes})
	if err != nil {
		return nil, err
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(set)))
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(set, y.CastagnoliCrcTable))
	return append(b, set...), nil
}

// cutShort reports whether b ends before the change set that it begins with.
func cutShort(b []byte) bool {
	return len(b) < manifestFraming || uint64(binary.BigEndian.Uint32(b)) > uint64(len(b)-manifestFraming)
}

// lastSet returns where the last of the whole change sets at the beginning of a
// MANIFEST starts and ends. Without any, both are the end of the header.
func lastSet(b []byte) (start, end int) {
	start = min(manifestHeader, len(b))
	end = start
	for rest := b[end:]; !cutShort(rest); rest = b[end:] {
		set := rest[manifestFraming:][:binary.BigEndian.Uint32(rest)]
		if crc32.Checksum(set, y.CastagnoliCrcTable) != binary.BigEndian.Uint32(rest[4:]) {
			break
		}
		start = end
		end += manifestFraming + len(set)
	}
	return start, end
}

// wholeSets returns a MANIFEST up to the end of those change sets.
func wholeSets(b []byte) []byte {
	_, end := lastSet(b)
	return b[:end]
}

// replayManifest returns what the MANIFEST at path, whose content is b, records.
// It ignores a torn last change set, and takes a wrong checksum for damage.
func replayManifest(path string, b []byte) (badger.Manifest, error) {
	f, err := openForReplay(path, b)
	if err != nil {
		return badger.Manifest{}, err
	}
	defer f.Close()
	m, _, err := badger.ReplayManifestFile(f, 0, badger.Options{})
	if _, failedRead := errors.AsType[*fs.PathError](err); failedRead {
		return m, err
	}
	if err != nil && strings.Contains(err.Error(), "invalid manifestChange op") { // Badger has no sentinel for it
		err = version.Unknown("unknown kind of change")
	}
	for id, t := range m.Tables {
		if t.Compression > sstable.Zstd || t.KeyID != 0 || t.Level >= numLevels {
			err = version.Unknown("table %d has options %+v", id, t)
		}
	}
	return m, fault.BadFile(path, err)
}

// openForReplay opens a MANIFEST for Badger, which reads only files. Badger refuses
// a torn change set that is longer than the file, so it then gets an unlinked copy
// without that set.
func openForReplay(path string, b []byte) (*os.File, error) {
	whole := wholeSets(b)
	rest := b[len(whole):]
	if len(rest) < manifestFraming || int64(binary.BigEndian.Uint32(rest)) <= int64(len(b)) {
		return os.Open(path)
	}
	f, err := os.Create(path + tempSuffix)
	if err != nil {
		return nil, markTransient(err)
	}
	_, writeErr := f.Write(whole)
	_, seekErr := f.Seek(0, io.SeekStart)
	if err := errors.Join(writeErr, seekErr, os.Remove(f.Name())); err != nil {
		return nil, errors.Join(markTransient(err), f.Close())
	}
	return f, nil
}
