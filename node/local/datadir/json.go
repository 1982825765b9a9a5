package datadir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"shardkv/internal/base/durable"
	"shardkv/internal/version"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// sum is the last field of a JSON file: the CRC-32C of all before it. Identities
// stand in these files, and one flipped bit makes another identity.
func sum(before []byte) []byte {
	return fmt.Appendf(nil, ",\n  \"checksum\": \"%08x\"\n}\n", crc32.Checksum(before, castagnoli))
}

// readJSON reads a file whose format version is at most newest.
func readJSON(path string, newest int, v any) (found bool, err error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	n := len(b) - len(sum(nil))
	if n <= 0 || !bytes.Equal(b[n:], sum(b[:n])) { // of whatever version: all are sealed
		return false, fmt.Errorf("%w: %s does not match its checksum", durable.ErrDamaged, path)
	}
	var head struct{ Version int }
	if err := json.Unmarshal(b, &head); err != nil {
		return false, fmt.Errorf("%s: %w", path, err)
	}
	if head.Version < formatOne || head.Version > newest {
		return false, version.Unknown("%s has format version %d, this program knows %d", path, head.Version, newest)
	}
	return true, json.Unmarshal(b, v)
}

// writeJSON replaces the file by v, an object that is not empty.
func writeJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	b = bytes.TrimSuffix(b, []byte("\n}"))
	return durable.WriteFile(path, append(b, sum(b)...))
}
