package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"

	"shardkv/internal/base/durable"
	"shardkv/internal/version"
	"shardkv/store/lsm"
)

func expectUnknown(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, version.ErrUnknown) || errors.Is(err, ErrDamaged) || strings.Contains(err.Error(), "\n") {
		t.Errorf("got %v, want one line that is ErrUnknown and not ErrDamaged", err)
	}
}

// contents returns the checksum of every file under dir.
func contents(t *testing.T, dir string) map[string]uint32 {
	files := map[string]uint32{}
	check(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		b, _ := os.ReadFile(path) // empty for a directory
		files[path] = crc32.ChecksumIEEE(b)
		return err
	}))
	return files
}

// edit changes the files of a generation.
type edit func(t *testing.T, rows string)

// editRecord changes the checkpoint record and corrects its checksum.
func editRecord(change func([]byte) []byte) edit {
	return func(t *testing.T, rows string) {
		damageFile(t, filepath.Join(rows, recordFile), func(b []byte) []byte { return durable.Seal(change(b[:len(b)-4])) })
	}
}

// editManifest changes the MANIFEST and corrects its checksum in the record.
func editManifest(change func([]byte) []byte) edit {
	return func(t *testing.T, rows string) {
		damageFile(t, filepath.Join(rows, manifestName), change)
		c, err := readRecord(rows)
		check(t, err)
		c.Manifest, err = lsm.SyncManifest(rows)
		check(t, err)
		check(t, os.WriteFile(filepath.Join(rows, recordFile), c.encode(), 0o600))
	}
}

// addChange appends a pb.ManifestChange for table 99 with one more field.
func addChange(field, value byte) edit {
	return editManifest(func(b []byte) []byte {
		set := []byte{1<<3 | 2, 4, 1 << 3, 99, field << 3, value}
		b = binary.BigEndian.AppendUint32(b, uint32(len(set)))
		return append(binary.BigEndian.AppendUint32(b, crc32.Checksum(set, castagnoli)), set...)
	})
}

// addRow adds a table of one row to level 0.
func addRow(row []byte, value y.ValueStruct) edit {
	return func(t *testing.T, rows string) {
		b := table.NewTableBuilder(table.Options{BlockSize: 4096, TableSize: 1 << 20, BloomFalsePositive: 0.01})
		defer b.Close()
		b.Add(y.KeyWithTs(row, 20), value, 0)
		check(t, os.WriteFile(table.NewFilename(99, rows), b.Finish(), 0o600))
		addChange(3, 0)(t, rows)
	}
}

// closedStore returns the directory of a store at index 20.
func closedStore(t *testing.T) string {
	s := open(t, t.TempDir())
	apply(t, s, 0, 20, every(5))
	check(t, s.Close())
	return s.conf.Dir
}

// A newer format taken for damage would make every replica delete itself.
func TestUnknownFormatChangesNothing(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]edit{
		"record version":            editRecord(flip(0)),
		"meta version":              editRecord(flip(1)),
		"record field":              editRecord(func(b []byte) []byte { return append(b, 1) }),
		"manifest version":          editManifest(flip(7)),
		"manifest external version": editManifest(flip(5)),
		"manifest operation":        addChange(2, 7),
		"level":                     addChange(3, 9),
		"encryption":                addChange(4, 1),
		"compression":               addChange(6, 3),
		"meta row version":          addRow(metaKey, y.ValueStruct{Value: []byte{metaVersion + 1}}),
		"reserved row":              addRow([]byte{ownRows, 'x'}, y.ValueStruct{Value: []byte{metaVersion}}),
		"checksum algorithm": func(t *testing.T, rows string) {
			damageFile(t, glob(t, rows, "*.sst"), func(b []byte) []byte {
				b = b[:len(b)-4-int(y.BytesToU32(b[len(b)-4:]))]
				index := b[len(b)-4-int(y.BytesToU32(b[len(b)-4:])) : len(b)-4]
				sum := binary.AppendUvarint([]byte{1 << 3, 1, 2 << 3}, y.CalculateChecksum(index, pb.Checksum_XXHash64))
				return binary.BigEndian.AppendUint32(append(b, sum...), uint32(len(sum)))
			})
		},
		"layout without CURRENT": func(t *testing.T, rows string) {
			editRecord(flip(0))(t, rows)
			check(t, os.Remove(filepath.Join(rows, "..", currentFile)))
		},
		"layout with another CURRENT": func(t *testing.T, rows string) {
			editRecord(flip(0))(t, rows)
			damageFile(t, filepath.Join(rows, "..", currentFile), flip(0))
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := closedStore(t)
			rows := rowsDir(t, dir)
			change(t, rows)
			// An Open that succeeds removes these.
			check(t, os.Mkdir(filepath.Join(dir, rowsPrefix+"000077"), 0o700))
			check(t, os.WriteFile(table.NewFilename(77, rows), []byte("table"), 0o600))
			before := contents(t, dir)
			_, err := Open(config(dir))
			expectUnknown(t, err)
			if after := contents(t, dir); !maps.Equal(before, after) {
				t.Errorf("files before: %v\nafter: %v", before, after)
			}
		})
	}
}

// A version that does not match its checksum is damage, so the replica is rebuilt.
func TestDamagedVersionIsDamage(t *testing.T) {
	t.Parallel()
	for _, rewritten := range []bool{false, true} {
		dir := closedStore(t)
		rows := rowsDir(t, dir)
		if rewritten { // such a MANIFEST does not begin with an empty change set
			editManifest(func(b []byte) []byte { return slices.Delete(b, 8, 16) })(t, rows)
		}
		for _, file := range []string{recordFile, manifestName} {
			for at := range int64(8) {
				damageFile(t, filepath.Join(rows, file), flip(at))
				if _, err := Open(config(dir)); !errors.Is(err, ErrDamaged) || errors.Is(err, version.ErrUnknown) {
					t.Errorf("%s, byte %d, rewritten %v: %v", file, at, rewritten, err)
				}
				damageFile(t, filepath.Join(rows, file), flip(at))
			}
		}
		expect(t, open(t, dir), 20)
	}
}

// An entry with unknown flags is neither read as a plain value nor deleted.
func TestUnknownEntryStopsTheStore(t *testing.T) {
	t.Parallel()
	for name, read := range readers {
		for _, value := range []y.ValueStruct{{Meta: 8}, {UserMeta: 1}, {ExpiresAt: 1}} {
			t.Run(name, func(t *testing.T) {
				dir := closedStore(t)
				addRow([]byte(slices.Sorted(maps.Keys(model(400)))[0]), value)(t, rowsDir(t, dir))
				s := open(t, dir)
				v := s.View()
				defer v.Close()
				read(v)
				expectUnknown(t, s.Fault(v.Err()))
				expectUnknown(t, s.Install(exported(t, open(t, t.TempDir()))))
			})
		}
	}
}

func TestUnknownStream(t *testing.T) {
	t.Parallel()
	s := open(t, closedStore(t))
	stream := func(format byte, frames ...string) []byte {
		var b bytes.Buffer
		out := frameWriter{w: &b}
		out.raw(append([]byte(streamMagic), format))
		for _, f := range frames {
			out.frame(f[0], []byte(f[1:]))
		}
		return b.Bytes()
	}
	meta, end := "m"+string(testMeta(30).append(nil)), "e\x00"
	for name, b := range map[string][]byte{
		"version":      stream(streamVersion+1, meta, end),
		"meta version": stream(streamVersion, "m\x02"+meta[2:], end),
		"meta field":   stream(streamVersion, meta+"x", end),
		"first frame":  stream(streamVersion, "x", meta, end),
		"later frame":  stream(streamVersion, meta, "x", end),
		"reserved row": stream(streamVersion, meta, "r\x02\x00x\x00", "e\x01"),
		"end field":    stream(streamVersion, meta, end+"x"),
	} {
		t.Run(name, func(t *testing.T) {
			expectUnknown(t, s.Fault(s.Install(bytes.NewReader(b))))
			expect(t, s, 20)
		})
	}
	flipped := flip(int64(len(streamMagic)))(stream(streamVersion, meta, end))
	if err := s.Install(bytes.NewReader(flipped)); err == nil || s.Fault(err) != nil {
		t.Errorf("a version that was damaged in transit: %v", err)
	}
	check(t, s.Install(bytes.NewReader(stream(streamVersion, meta, end))))
}
