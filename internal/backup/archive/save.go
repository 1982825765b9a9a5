package archive

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/backup"
	"shardkv/internal/shard"
)

// pageFunc takes a page and the number of shards that end in it.
type pageFunc = func(page backup.Page, shards uint) error

// pageReader calls fn with each page of a source.
type pageReader func(ctx context.Context, src backup.Source, fn pageFunc) error

// save writes the pages of a cut to data files, and adds these to m.
func (o Options) save(ctx context.Context, cut backup.Cut, m *manifest, read pageReader) error {
	writers, writing := errgroup.WithContext(ctx)
	readers, reading := errgroup.WithContext(writing)
	writers.SetLimit(workers)
	readers.SetLimit(workers)
	s := saver{Options: o, manifest: m, at: Progress{Phase: "saving", Total: int64(cut.Shards - len(cut.Missing))}}
	newPacker := func(gid shard.GID) *packer {
		return &packer{write: func(index int, records []byte) {
			writers.Go(func() error { return s.write(writing, m.fileName(gid, index), records) })
		}}
	}
	shared := newPacker(0)
	for _, src := range cut.Sources {
		readers.Go(func() error {
			own := newPacker(src.GID)
			err := read(reading, src, func(page backup.Page, shards uint) error {
				own.add(page.Records)
				s.report(page, shards)
				return nil
			})
			if err != nil {
				return err
			}
			// Groups with few changes share a file. Others cannot, since a key may span their files.
			if m.Number > 0 && own.files == 0 {
				shared.add(own.records)
			} else {
				own.flush()
			}
			return nil
		})
	}
	err := readers.Wait()
	if err == nil {
		shared.flush()
	}
	err = cmp.Or(writers.Wait(), err)
	s.finish()
	return err
}

// saver collects what the goroutines of save have done.
type saver struct {
	Options

	mu       sync.Mutex
	manifest *manifest
	at       Progress
	features backup.Features
}

func (s *saver) write(ctx context.Context, name string, records []byte) error {
	f, err := writeFile(ctx, s.Storage, name, records)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.manifest.add(f)
	return cmp.Or(err, backup.EachRecord(records, func(rec backup.Record) error {
		s.features.Add(rec)
		return nil
	}))
}

func (s *saver) report(page backup.Page, shards uint) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, key := range page.Torn {
		s.Warn(fmt.Sprintf("the key %s is torn, and the backup has only what is left of it: see shardkv verify", key))
	}
	s.at.Done += int64(shards)
	s.at.Bytes += int64(len(page.Records))
	s.Progress(s.at)
}

// finish orders the files, and chooses the oldest format that can describe them.
func (s *saver) finish() {
	m := s.manifest
	slices.SortFunc(m.Files, func(a, b file) int { return cmp.Compare(a.Name, b.Name) })
	switch {
	case s.features.Once:
		m.Version = withOnce
	case s.features.SortKeys:
		m.Version = withPatches
	case m.Number > 0 && m.Families != nil || s.features.HighDatabases:
		m.Version = withFamilies
	case m.Number > 0 || s.features.FieldTimes:
		m.Version = withPoints
	case s.features.Functions:
		m.Version = withFunctions
	}
}

// packer joins small pages into files of at least backup.PageBytes.
type packer struct {
	write func(index int, records []byte)

	mu      sync.Mutex // for concurrent calls of add
	records []byte
	files   int
}

func (p *packer) add(records []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.records) == 0 {
		p.records = records
	} else {
		p.records = append(p.records, records...)
	}
	if len(p.records) >= backup.PageBytes {
		p.flush()
	}
}

func (p *packer) flush() {
	if len(p.records) > 0 {
		p.files++
		p.write(p.files, p.records)
		p.records = nil
	}
}
