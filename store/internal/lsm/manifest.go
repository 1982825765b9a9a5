package lsm

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"shardkv/internal/durable"
	"shardkv/internal/version"
)

// Badger's MANIFEST is a header, then change sets, each after its length and CRC32C.
const (
	manifestMagic   = "Bdgr"
	knownHeader     = manifestMagic + "\x00\x00\x00\x08" // the application's version, then Badger's
	manifestHeader  = len(knownHeader)
	manifestFraming = 8
	// headBytes is enough of a MANIFEST to hold its first change.
	headBytes = 64
)

// ManifestSum identifies the prefix of a MANIFEST that a checkpoint relies on.
type ManifestSum struct {
	Length int64
	Sum    uint32 // CRC32C of the prefix
	Head   uint32 // of its first headBytes at most; tells a rewritten file from a cut one
}

func sumOf(b []byte) ManifestSum {
	head := b[:min(len(b), headBytes)]
	return ManifestSum{int64(len(b)), crc32.Checksum(b, y.CastagnoliCrcTable), crc32.Checksum(head, y.CastagnoliCrcTable)}
}

// SyncManifest returns the sum of the complete change sets in the MANIFEST of
// dir, and makes them durable: a compaction may just have appended one.
func SyncManifest(dir string) (ManifestSum, error) {
	path := filepath.Join(dir, badger.ManifestFilename)
	b, err := os.ReadFile(path)
	if err != nil {
		return ManifestSum{}, err
	}
	return sumOf(wholeSets(b)), durable.Sync(path)
}

// editManifest runs edit, which appends a change set, unless an earlier one has
// failed. Badger would not read past a torn set.
func (t *Tree) editManifest(edit func() error) error {
	t.manifestMu.Lock()
	defer t.manifestMu.Unlock()
	if err := t.conf.Latch.Err(); err != nil {
		return err
	}
	return t.writeFailed(edit())
}

// check compares the content of a MANIFEST with p.
func (p ManifestSum) check(b []byte) error {
	if (int64(len(b)) < p.Length || sumOf(b[:p.Length]) != p) && !p.rewrittenAs(b) {
		return fmt.Errorf("the first %d bytes are not what the checkpoint recorded", p.Length)
	}
	if !bytes.HasPrefix(b, []byte(knownHeader)) {
		return version.Unknown("format %q, this program knows %q", b[:min(len(b), manifestHeader)], knownHeader)
	}
	return nil
}

// rewrittenAs reports whether b is an intact MANIFEST that Badger wrote after the
// checkpoint, as it does every 10,000 deleted tables. Such a file starts with
// the remaining tables, whereas the first one starts with an empty change set.
func (p ManifestSum) rewrittenAs(b []byte) bool {
	if len(b) <= manifestHeader+manifestFraming || !bytes.HasPrefix(b, []byte(manifestMagic)) {
		return false
	}
	b = append([]byte(knownHeader), b[manifestHeader:]...) // a difference in the header alone is damage
	return sumOf(b[:min(int64(len(b)), p.Length)]).Head != p.Head &&
		binary.BigEndian.Uint32(b[manifestHeader:]) > 0 && len(wholeSets(b)) == len(b)
}

// wholeSets returns the whole sets of changes at the beginning of a MANIFEST.
func wholeSets(b []byte) []byte {
	n := min(manifestHeader, len(b))
	for {
		rest := b[n:]
		if len(rest) < manifestFraming {
			return b[:n]
		}
		size := uint64(binary.BigEndian.Uint32(rest))
		if size > uint64(len(rest)-manifestFraming) {
			return b[:n]
		}
		if set := rest[manifestFraming:][:size]; crc32.Checksum(set, y.CastagnoliCrcTable) != binary.BigEndian.Uint32(rest[4:]) {
			return b[:n]
		}
		n += manifestFraming + int(size)
	}
}
