package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"shardkv/internal/base/failpoint"
	"shardkv/internal/version"
	"shardkv/internal/wire"
	"shardkv/store/fault"
)

// Install replaces everything by what Export wrote: into a new directory,
// checked, made durable, then switched to at once. On an error nothing changed.
// Views opened before go on reading the old rows until they are closed. It also
// mends a damaged store.
func (s *Store) Install(r io.Reader) error {
	s.busy.RLock()
	defer s.busy.RUnlock()
	old := s.db.Load()
	if err := old.latch.Err(); errors.Is(err, ErrClosed) || errors.Is(err, version.ErrUnknown) {
		return err
	}
	name, err := nextName(s.conf.Dir)
	if err != nil {
		return fmt.Errorf("store: install: %w", err)
	}
	dir := filepath.Join(s.conf.Dir, name)
	db, err := openDatabase(dir, s.conf, Meta{})
	if err == nil {
		if err = s.load(db, r); err == nil {
			s.reach("loaded")
			failpoint.Hit("store.install.loaded")
			_, err = db.checkpoint()
		}
		if err != nil {
			err = errors.Join(err, db.close())
		}
	}
	if err != nil {
		return errors.Join(fmt.Errorf("store: install: %w", err), os.RemoveAll(dir))
	}
	s.reach("durable")
	failpoint.Hit("store.install.durable")
	if err := s.change(name, db); err != nil {
		// Both generations are whole, and a restart finds the one that CURRENT names.
		return errors.Join(fmt.Errorf("store: install: %w", err), db.close())
	}
	s.reach("switched")
	failpoint.Hit("store.install.switched")
	old.retire()
	s.old.Go(old.closeAndRemove)
	return nil
}

// change has the store use another generation, unless Close has taken the present one,
// to close it at the end of Install.
func (s *Store) change(name string, db *database) error {
	s.turn.Lock()
	defer s.turn.Unlock()
	if s.closing {
		return ErrClosed
	}
	if err := setCurrent(s.conf.Dir, name); err != nil {
		s.db.Load().latch.Set(fmt.Errorf("store: install: %w", err)) // it may have happened or not
		return err
	}
	s.db.Store(db)
	return nil
}

func (s *Store) reach(stage string) {
	if s.stage != nil {
		s.stage(stage)
	}
}

// load fills a new database from a stream.
func (s *Store) load(db *database, r io.Reader) error {
	in, err := newFrameReader(r)
	if err != nil {
		return err
	}
	kind, body, err := in.next()
	if err != nil {
		return err
	}
	if kind != frameMeta {
		return version.Unknown("stream begins with frame %q", kind)
	}
	head := wire.NewReader(body)
	m := readMeta(head)
	if err := head.Close(); err != nil {
		return unknown(err)
	}
	db.reset(m)
	return db.tree.Ingest(m.Index, func(put func(row, value []byte) error) error {
		if m.Index > 0 {
			if err := put(metaKey, m.mark()); err != nil {
				return err
			}
		}
		return s.loadRows(in, put)
	})
}

// loadRows takes the frames of rows and the end.
func (s *Store) loadRows(in *frameReader, put func(row, value []byte) error) error {
	var rows uint64
	for {
		if err := fault.CheckSpace(s.conf.Dir, s.conf.ReserveBytes); err != nil {
			return err
		}
		kind, body, err := in.next()
		switch {
		case err != nil:
			return err
		case kind == frameRows:
			n, err := loadFrame(put, body)
			if err != nil {
				return err
			}
			rows += n
			s.reach("rows")
			failpoint.Hit("store.install.rows")
		case kind == frameEnd:
			end := wire.NewReader(body)
			if want := end.Uvarint(); end.Close() == nil && want != rows {
				return fmt.Errorf("stream of %d rows ends after %d", want, rows)
			}
			return unknown(end.Err())
		default:
			return version.Unknown("frame of unknown kind %q", kind)
		}
	}
}

func loadFrame(put func(row, value []byte) error, body []byte) (n uint64, err error) {
	for r := wire.NewReader(body); r.Len() > 0; n++ {
		row, value := r.Bytes(), r.Bytes()
		if err := cmp.Or(r.Err(), checkRow(row, value)); err != nil {
			return n, unknown(err)
		}
		if err := put(row, value); err != nil {
			return n, err
		}
	}
	return n, nil
}
