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

	"shardkv/internal/base/durable"
	"shardkv/internal/version"
)

// headBytes is enough of a MANIFEST to hold its first change.
const headBytes = 64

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

// rewrittenAs reports whether b is a MANIFEST that was rewritten after the checkpoint,
// and is intact but for a torn last change set. Such a file starts with the remaining
// tables, whereas the first one starts with an empty change set.
func (p ManifestSum) rewrittenAs(b []byte) bool {
	whole := wholeSets(b)
	if len(whole) <= manifestHeader+manifestFraming || !bytes.HasPrefix(b, []byte(manifestMagic)) {
		return false
	}
	// Damage in the head would look like a rewrite, so checksums must cover all of the head.
	torn := len(whole) >= headBytes && cutShort(b[len(whole):])
	if len(whole) < len(b) && !torn {
		return false
	}
	b = append([]byte(knownHeader), b[manifestHeader:]...) // a difference in the header alone is damage
	return sumOf(b[:min(int64(len(b)), p.Length)]).Head != p.Head &&
		binary.BigEndian.Uint32(b[manifestHeader:]) > 0
}
