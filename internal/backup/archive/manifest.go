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
	"shardkv/internal/shard"
)

const (
	formatVersion = 1
	withFunctions = 2 // the format version of a backup with libraries, which release 0.2 cannot read
	withPoints    = 3 // that of restore points and of hash fields that expire, which release 0.3 cannot read
	withFamilies  = 4 // that of databases above 15 and of restore points with key families, which release 0.4 cannot read
	withPatches   = 5 // that of restore points with sort keys, which release 0.6 cannot read
	withCopies    = 6 // that of full points that are copies of an increment's cut, which release 0.7 cannot read
	withOnce      = 7 // that of restore points with records of ONCE, which release 0.8 cannot read
	withTerms     = 7 // that of a catalog whose destination has terms, which release 0.8 would not heed
	newestFormat  = withOnce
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

	ofPoint bool // set by a restore
}

// FormatTime returns the time in seconds, or exactly if that is needed to tell restore points apart.
func (s Summary) FormatTime() string {
	if s.ofPoint {
		return exactTime(s.Time)
	}
	return s.Time.Format(time.RFC3339)
}

type manifest struct {
	manifestHeader
	Summary
	lineage
	Families *shard.Families `json:"key_families,omitempty"` // of the cluster that was saved
	Files    []file          `json:"files"`                  // in the order of a restore

	// Release 0.6 ignores these.
	Settings      *backup.Settings `json:"settings,omitempty"` // an increment has them only if they changed
	SkippedCaches bool             `json:"skipped_caches,omitempty"`
	Resume        []byte           `json:"resume,omitempty"` // see encodeState
}

// shardOf returns the shard that a key had in the cluster that was saved.
func (m *manifest) shardOf(key []byte) shard.ID {
	return shard.Map{Shards: m.Shards, Families: m.Families}.Of(key)
}

// manifestHeader is what every version of the format has.
type manifestHeader struct {
	Version  int    `json:"version"`
	Checksum string `json:"checksum"` // of the manifest with blankChecksum here
}

func checksum(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

// timeOf returns the time by which people choose a cut. Log time ignores a step of the clocks for
// ten minutes, and a point with too early a time would be taken for one from before a mistake.
// So a step counts as far as this host's clock confirms it.
func timeOf(cut backup.Cut) time.Time {
	stepped := min(cut.Time+cut.ClockStep, time.Now().UnixMilli())
	return time.UnixMilli(max(cut.Time, stepped)).UTC()
}

func newManifest(cut backup.Cut) manifest {
	m := manifest{manifestHeader: manifestHeader{Version: formatVersion}, Families: cut.Families, Files: []file{}, Summary: Summary{
		ID: fmt.Sprintf("%016x", cut.ID), Time: timeOf(cut), Shards: cut.Shards,
		MissingShards: []int{}, Undecided: append([]string{}, cut.Undecided...),
	}}
	m.Settings = cut.Settings
	m.SkippedCaches = len(cut.Sources) > 0 && cut.Sources[0].SkipCaches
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
	data, err := seal(&m, &m.manifestHeader)
	if err != nil {
		return err
	}
	return s.put(ctx, manifestName, data)
}

// seal encodes a document, and sets the checksum in its header h.
func seal(document any, h *manifestHeader) ([]byte, error) {
	h.Checksum = blankChecksum
	data, err := json.MarshalIndent(document, "", " ")
	if err != nil {
		return nil, err
	}
	data = append(data, '\n')
	if len(data) > maxManifest {
		return nil, errors.New("there are too many files for one backup")
	}
	h.Checksum = checksum(data)
	return bytes.Replace(data, []byte(blankChecksum), []byte(h.Checksum), 1), nil
}

// readSealed decodes what seal has encoded. It passes fs.ErrNotExist on.
func readSealed(ctx context.Context, s Storage, name string, document any) error {
	var h manifestHeader
	data, err := s.get(ctx, name, maxManifest)
	switch {
	case err != nil:
		return err
	case json.Unmarshal(data, &h) != nil, h.Checksum != checksum(bytes.Replace(data, []byte(h.Checksum), []byte(blankChecksum), 1)):
		return damageError{s.path(name), "was cut or changed"}
	case h.Version < formatVersion || h.Version > newestFormat:
		return fmt.Errorf("%s has format version %d, and this release reads %d: use a newer release", s.path(name), h.Version, newestFormat)
	case json.Unmarshal(data, document) != nil:
		return damageError{s.path(name), "is malformed"}
	}
	return nil
}

// readManifest reads the manifest of a plain backup.
func readManifest(ctx context.Context, s Storage) (manifest, error) {
	var m manifest
	err := readSealed(ctx, s, manifestName, &m)
	if err == nil && !m.valid(dataFileName) {
		err = damageError{s.path(manifestName), "is malformed"}
	}
	return m, explainManifest(s, err)
}

// explainManifest adds advice to an error from reading manifest.json.
func explainManifest(s Storage, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s is missing: there is no backup, or `backup create` did not finish", s.path(manifestName))
	case isDamage(err):
		return fmt.Errorf("%w: %s", err, hintDamage)
	}
	return err
}

// valid keeps a manifest from naming files elsewhere, or sizes that exhaust memory.
func (m *manifest) valid(names *regexp.Regexp) bool {
	for _, f := range m.Files {
		if !names.MatchString(f.Name) || min(f.Bytes, f.StoredBytes) <= 0 || max(f.Bytes, f.StoredBytes) > backup.MaxPage {
			return false
		}
	}
	return backupID.MatchString(m.ID)
}
