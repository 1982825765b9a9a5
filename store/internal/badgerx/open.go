package badgerx

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"path/filepath"
	"strings"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"

	"shardkv/store/internal/fault"
)

// MemtableBytes is the size of Badger's own memtable. It stays empty, but counts
// as live heap, so the garbage collector lets as much garbage grow.
const MemtableBytes = 128 << 10

// Options turns off or shrinks all of Badger but its levels and MANIFEST.
func Options(dir string) badger.Options {
	return badger.DefaultOptions(dir).
		WithDetectConflicts(false).
		WithMemTableSize(MemtableBytes).
		WithNumMemtables(1).
		WithNumLevelZeroTablesStall(math.MaxInt).
		WithNumCompactors(0).
		WithCompactL0OnClose(false).
		WithCompression(options.None). // for tables that Badger would write; the MANIFEST has the codec of ours
		WithBlockCacheSize(0).
		WithIndexCacheSize(0).
		WithValueThreshold(MemtableBytes / 10). // Badger wants it to fit the memtable
		WithValueLogFileSize(1 << 20).
		WithChecksumVerificationMode(options.OnBlockRead).
		WithMetricsEnabled(false).
		WithLogger(nil)
}

// Open opens Badger in managed mode. A panic or a wrong checksum, of which
// Badger keeps only the text, gives ErrDamaged.
func Open(o badger.Options, log *slog.Logger) (db *badger.DB, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("%w: panic in open: %v", fault.ErrDamaged, r)
		}
	}()
	l := &logger{log: log.With("dir", filepath.Base(o.Dir))}
	// Errors of opening are returned, and a caller that retries logs them once.
	l.errorLevel.Set(slog.LevelDebug)
	defer l.errorLevel.Set(slog.LevelError)
	db, err = badger.OpenManaged(o.WithLogger(l))
	if err != nil && strings.Contains(strings.ToLower(err.Error()), "checksum") {
		err = fmt.Errorf("%w: %w", fault.ErrDamaged, err)
	}
	return db, err
}

// Unused reports whether Badger keeps the named file for a feature that the
// store does not use. Badger recreates it, but refuses to open a damaged one.
func Unused(name string) bool {
	ext := filepath.Ext(name)
	return ext == ".mem" || ext == ".vlog" || name == "DISCARD" || name == badger.KeyRegistryFileName
}

// logger implements badger.Logger.
type logger struct {
	log        *slog.Logger
	errorLevel slog.LevelVar
}

func (l *logger) Errorf(f string, a ...any)   { l.print(l.errorLevel.Level(), f, a) }
func (l *logger) Warningf(f string, a ...any) { l.print(slog.LevelWarn, f, a) }
func (l *logger) Infof(f string, a ...any)    { l.print(slog.LevelDebug, f, a) }
func (l *logger) Debugf(f string, a ...any)   { l.print(slog.LevelDebug, f, a) }

func (l *logger) print(level slog.Level, f string, a []any) {
	l.log.Log(context.Background(), level, "badger: "+strings.TrimSpace(fmt.Sprintf(f, a...)))
}
