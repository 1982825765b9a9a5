package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"shardkv/internal/version"
)

// Layout of Badger's MANIFEST, which names its tables (v4.9.6, manifest.go): a header,
// then sets of changes, each behind its length and its CRC32C.
const (
	manifestName    = "MANIFEST"
	manifestMagic   = "Bdgr"
	knownHeader     = manifestMagic + "\x00\x00\x00\x08" // the application's version, then Badger's
	manifestHeader  = len(knownHeader)
	manifestFraming = 8
	// headBytes is enough of a MANIFEST to hold its first change.
	headBytes = 64
)

// beginning is the beginning of a MANIFEST that a checkpoint relies on.
type beginning struct {
	Length int64
	Sum    uint32 // CRC32C of it
	Head   uint32 // CRC32C of its first headBytes, or all if it is shorter: tells a rewritten file from a cut one
}

func beginningOf(b []byte) beginning {
	return beginning{int64(len(b)), crc32.Checksum(b, castagnoli), crc32.Checksum(b[:min(len(b), headBytes)], castagnoli)}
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
		if set := rest[manifestFraming:][:size]; crc32.Checksum(set, castagnoli) != binary.BigEndian.Uint32(rest[4:]) {
			return b[:n]
		}
		n += manifestFraming + int(size)
	}
}

// readManifest returns what is whole of a generation's MANIFEST. Badger may be writing
// to it.
func readManifest(dir string) (beginning, error) {
	b, err := os.ReadFile(filepath.Join(dir, manifestName))
	return beginningOf(wholeSets(b)), err
}

// verifyManifest compares a generation's MANIFEST with its checkpoint, before Badger
// sees it: Badger would cut a damaged one to its readable beginning, delete the tables
// that it no longer names, and go on.
func verifyManifest(dir string, want beginning) error {
	path := filepath.Join(dir, manifestName)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s is missing", ErrDamaged, path)
	}
	if err != nil {
		return err
	}
	if !want.matches(b) && !want.rewrittenAs(b) {
		return badFile(path, fmt.Errorf("the first %d bytes are not what the checkpoint recorded", want.Length))
	}
	if !bytes.HasPrefix(b, []byte(knownHeader)) {
		return badFile(path, version.Unknown("format %q, this program knows %q", b[:min(len(b), manifestHeader)], knownHeader))
	}
	return nil
}

func (p beginning) matches(manifest []byte) bool {
	return int64(len(manifest)) >= p.Length && beginningOf(manifest[:p.Length]) == p
}

// rewrittenAs reports whether b is an intact MANIFEST that Badger wrote after the
// checkpoint, as it does every 10,000 deleted tables. Such a file starts with
// the remaining tables, whereas the first one starts with an empty change set.
func (p beginning) rewrittenAs(b []byte) bool {
	if len(b) <= manifestHeader+manifestFraming || !bytes.HasPrefix(b, []byte(manifestMagic)) {
		return false
	}
	b = append([]byte(knownHeader), b[manifestHeader:]...) // a difference in the header alone is damage
	return beginningOf(b[:min(int64(len(b)), p.Length)]).Head != p.Head &&
		binary.BigEndian.Uint32(b[manifestHeader:]) > 0 && len(wholeSets(b)) == len(b)
}

// verifyTables checks that every table of the MANIFEST is there with its index and its last
// block in order. Badger reads those when it opens, in goroutines of its own, and where some
// bits of that block are wrong it panics. The other blocks are checked when they are read, and
// by Scrub.
func verifyTables(dir string) error {
	path := filepath.Join(dir, manifestName)
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	o := badger.DefaultOptions(dir).WithLogger(nil)
	manifest, _, err := badger.ReplayManifestFile(f, 0, o)
	f.Close()
	if err != nil && strings.Contains(err.Error(), "invalid manifestChange op") { // Badger has no sentinel for it
		err = version.Unknown("unknown kind of change")
	}
	for id, t := range manifest.Tables {
		if t.Compression != options.None || t.KeyID != 0 || int(t.Level) >= o.MaxLevels {
			err = version.Unknown("table %d has options %+v", id, t)
		}
	}
	if err != nil {
		return badFile(path, err)
	}
	for id := range manifest.Tables {
		path := tablePath(dir, id)
		f, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w: %s is missing", ErrDamaged, path)
		}
		if err != nil { // not being allowed to is no damage
			return err
		}
		err = checkEnd(f)
		f.Close()
		if err != nil {
			return badFile(path, err)
		}
	}
	return nil
}
