package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
	"time"

	"shardkv/internal/backup"
)

const (
	formatVersion = 1
	withFunctions = 2 // the format version of a backup with libraries, which release 0.2 cannot read
	manifestName  = "manifest.json"
	maxManifest   = 256 << 20 // about a million files, or 4 TiB of records
)

var (
	backupID      = regexp.MustCompile(`^[0-9a-f]{16}$`)
	dataFileName  = regexp.MustCompile(`^[0-9a-f]{16}-g\d+-\d{7}\.zst$`)
	blankChecksum = strings.Repeat("0", 2*sha256.Size)
)

// Summary describes a backup.
type Summary struct {
	ID            string    `json:"id"`
	Time          time.Time `json:"time"`
	Keys          int64     `json:"keys"`
	Bytes         int64     `json:"bytes"`        // of records
	StoredBytes   int64     `json:"stored_bytes"` // of the data files
	Shards        int       `json:"shards"`       // of the cluster that was saved
	MissingShards []int     `json:"missing_shards"`
	Undecided     []string  `json:"undecided_transactions"`
}

type manifest struct {
	manifestHeader
	Summary
	Files []file `json:"files"` // in the order of a restore
}

// manifestHeader is what every version of the format has.
type manifestHeader struct {
	Version  int    `json:"version"`
	Checksum string `json:"checksum"` // of the manifest with blankChecksum here
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

func newManifest(cut backup.Cut) manifest {
	m := manifest{manifestHeader: manifestHeader{Version: formatVersion}, Files: []file{}, Summary: Summary{
		ID: fmt.Sprintf("%016x", cut.ID), Time: time.UnixMilli(cut.Time).UTC(), Shards: cut.Shards,
		MissingShards: []int{}, Undecided: append([]string{}, cut.Undecided...),
	}}
	for _, s := range cut.Missing {
		m.MissingShards = append(m.MissingShards, int(s))
	}
	return m
}

func (m *manifest) add(f file) {
	m.Files = append(m.Files, f)
	m.Keys, m.Bytes, m.StoredBytes = m.Keys+f.Keys, m.Bytes+f.Bytes, m.StoredBytes+f.StoredBytes
}

func writeManifest(ctx context.Context, s Storage, m manifest) error {
	m.Checksum = blankChecksum
	data, err := json.MarshalIndent(m, "", " ")
	if err != nil {
		return err
	}
	if data = append(data, '\n'); len(data) > maxManifest {
		return fmt.Errorf("%d files are too many for one backup", len(m.Files))
	}
	return s.put(ctx, manifestName, bytes.Replace(data, []byte(blankChecksum), []byte(checksum(data)), 1))
}

func readManifest(ctx context.Context, s Storage) (m manifest, err error) {
	path := s.path(manifestName)
	data, err := s.get(ctx, manifestName, maxManifest)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return m, fmt.Errorf("%s is missing: there is no backup, or `backup create` did not finish", path)
	case err != nil:
		return m, err
	case json.Unmarshal(data, &m.manifestHeader) != nil, m.Checksum != checksum(bytes.Replace(data, []byte(m.Checksum), []byte(blankChecksum), 1)):
		return m, fmt.Errorf("%s was cut or changed: %s", path, hintDamage)
	case m.Version != formatVersion && m.Version != withFunctions:
		return m, fmt.Errorf("%s has format version %d, and this release reads %d: use a newer release", path, m.Version, withFunctions)
	case json.Unmarshal(data, &m) != nil, !m.valid():
		return m, fmt.Errorf("%s is malformed: %s", path, hintDamage)
	}
	return m, nil
}

// valid keeps a manifest from naming files elsewhere, or sizes that exhaust memory.
func (m *manifest) valid() bool {
	for _, f := range m.Files {
		if !dataFileName.MatchString(f.Name) || min(f.Bytes, f.StoredBytes) <= 0 || max(f.Bytes, f.StoredBytes) > backup.MaxPage {
			return false
		}
	}
	return backupID.MatchString(m.ID)
}
