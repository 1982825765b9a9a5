package archive

import (
	"cmp"
	"context"
	"time"

	"shardkv/internal/backup"
)

// namesPerPoint is how many names an inventory lists for each point, on average.
// S3 returns a thousand for a request.
const namesPerPoint = 5000

// inventory describes the chain being written, and notices that its files were deleted.
type inventory struct {
	names []string
	skip  int // the checks to leave out after a long listing

	base                  int64 // the number of the full point
	began                 time.Time
	fullBytes, increments int64            // bytes of records
	settings              *backup.Settings // the newest
}

func (v *inventory) add(m *manifest) {
	if m.point().Full {
		*v = inventory{skip: v.skip, base: m.Number, began: m.Time, fullBytes: m.Bytes}
	} else {
		v.increments += m.Bytes + settingsBytes(m.Settings)
	}
	v.settings = cmp.Or(m.Settings, v.settings)
	v.names = append(v.names, m.point().name())
	for _, f := range m.Files {
		v.names = append(v.names, f.Name)
	}
}

// addIncrements adds an inventory that has no full point.
func (v *inventory) addIncrements(later inventory) {
	v.names = append(v.names, later.names...)
	v.increments += later.increments
	v.settings = cmp.Or(later.settings, v.settings)
}

// settingsBytes counts the users, which may take megabytes.
func settingsBytes(s *backup.Settings) (size int64) {
	if s != nil {
		for _, u := range s.Users {
			size += int64(len(u.Name) + len(u.Rules))
		}
	}
	return size
}

// check returns a damageError for a missing file, and keeps doing so until a new chain begins.
func (v *inventory) check(ctx context.Context, s Storage) error {
	if v.skip > 0 {
		v.skip--
		return nil
	}
	stored := map[string]bool{}
	for _, dir := range []string{pointsDir, dataDir} {
		names, err := s.list(ctx, dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			stored[dir+name] = true
		}
	}
	for _, name := range v.names {
		if !stored[name] {
			return damageError{s.path(name), "is missing"}
		}
	}
	v.skip = len(stored) / namesPerPoint
	return nil
}
