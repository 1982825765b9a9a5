package archive

import (
	"context"
	"fmt"
	"slices"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/standby"
)

// progressInterval is how much of a run's work a restart repeats.
const progressInterval = 5 * time.Second

// errNoRoom counts as damage, so that the standby tries fewer points, and a forced promotion opens at the last whole one.
var errNoRoom = damageError{"the next point", "does not fit"}

// applier applies consecutive points at a standby. It first stores the newest whole copy or deletion of
// each key, from the newest point to the oldest, and then the later patches in their order. Each
// file in each of the two passes is a step.
type applier struct {
	*site
	points  *merged
	run     standby.Run
	patched map[kv.Key]int64 // for each key with patches, the number of the point from which on they count
	patches []int            // the indexes of the files with patches

	page     []byte
	recorded time.Time // the last progress
}

// newApplier takes some points, oldest first. It also returns what they replace. The caller closes its points.
func (s *site) newApplier(chain []manifest) (*applier, backup.Replaced) {
	a := &applier{site: s, points: &merged{Options: s.Options, source: Source{once: true}, seen: newSeenKeys(seenInMemory)}, patched: map[kv.Key]int64{}}
	empty := backup.Replaced{}
	for _, m := range slices.Backward(chain) {
		a.points.chain = append(a.points.chain, m)
		a.run = standby.Run{First: m.Number, Target: chain[len(chain)-1].standbyPoint(), Reload: m.point().Full}
		for id, databases := range m.Replaced {
			empty[id] = empty[id].Union(databases)
		}
		if a.run.Reload {
			for id := range shard.ID(m.Shards) {
				empty[id] = backup.AllDatabases
			}
			break
		}
	}
	return a, empty
}

// apply checks all files of some points, given oldest first, and then applies them.
func (s *site) apply(ctx context.Context, chain []manifest) error {
	a, empty := s.newApplier(chain)
	defer a.points.close()
	if err := a.checkRoom(ctx, empty); err != nil {
		return err
	}
	if err := a.verify(ctx); err != nil {
		return err
	}
	if err := a.store(ctx, empty); err != nil {
		return err
	}
	if err := s.change(ctx, s.Shards.Finish(a.run), nil); err != nil {
		return err
	}
	s.note(fmt.Sprintf("applied the point of %s, keys: %d, points: %d", exactTime(a.points.chain[0].Time), a.points.chain[0].Keys, len(a.points.chain)))
	return nil
}

// checkRoomToCatchUp lets a planned promotion fail before it takes the destination, so that the old primary can open again.
func (s *site) checkRoomToCatchUp(ctx context.Context, h head) error {
	if !s.Shards.Whole() || s.Shards.Oldest().Number >= h.newest.Number {
		return nil
	}
	chain, _ := s.incrementsAfter(ctx, h, s.Shards.Oldest()) // The applying reports any error.
	a, empty := s.newApplier(chain)
	defer a.points.close()
	return a.checkRoom(ctx, empty)
}

// checkRoom keeps a standby from giving up its whole point for a run that it could not finish.
func (a *applier) checkRoom(ctx context.Context, empty backup.Replaced) error {
	req := backup.RoleRequest{Empty: empty}
	for _, m := range a.points.chain {
		req.Incoming += m.Bytes
		req.Compressed += m.StoredBytes
	}
	if req.Incoming == 0 || !a.Shards.Whole() {
		return nil
	}
	var answer backup.Site
	if err := a.Post(ctx, backup.PathRole, req, &answer); err != nil || answer.NoRoom == "" {
		return err
	}
	return fmt.Errorf("%w, since %s: make room, or give up the present point with `shardkv standby demote --discard`", errNoRoom, answer.NoRoom)
}

// verify is also the first pass of seen, and finds the patches of the databases that no later point replaces.
func (a *applier) verify(ctx context.Context) error {
	m := a.points
	m.listFiles()
	err := m.verify(ctx, m.files, "see `shardkv backup verify`", m.pass(func(file int, rec backup.Record, _ bool) error {
		if rec.Form != backup.Patch {
			return nil
		}
		a.patched[rec.Name()] = m.numberOf(file)
		if n := len(a.patches); n == 0 || a.patches[n-1] != file {
			a.patches = append(a.patches, file)
		}
		return nil
	}))
	if err != nil {
		return err
	}
	slices.SortStableFunc(a.patches, func(x, y int) int { return m.points[y] - m.points[x] })
	return m.seen.resolve(ctx)
}

func (a *applier) store(ctx context.Context, empty backup.Replaced) error {
	m := a.points
	begun, done := a.Shards.Progress()
	if begun != a.run {
		done = 0
	}
	if done > 0 {
		empty = nil
	}
	if len(m.files) == 0 && len(empty) == 0 {
		return nil
	}
	if err := a.change(ctx, a.Shards.Advance(a.run, done), empty); err != nil {
		return err
	}
	a.recorded = time.Now()
	if err := a.storeCopies(ctx, done); err != nil {
		return err
	}
	return a.storePatches(ctx, max(done-len(m.files), 0))
}

// storeCopies reads the files of the steps that are done too, since they tell which keys are superseded.
func (a *applier) storeCopies(ctx context.Context, done int) error {
	m := a.points
	take := m.pass(func(file int, rec backup.Record, newest bool) error {
		if !newest {
			return nil
		}
		if a.patched[kv.Key{DB: rec.DB, Name: string(rec.Key)}] != 0 {
			a.patched[rec.Name()] = m.numberOf(file) + 1
		}
		if file >= done {
			a.page = rec.Append(a.page)
		}
		return nil
	})
	return m.eachFile(ctx, "applying", m.files, func(i int, records []byte, err error) error {
		if err == nil && len(a.page)+len(records) > backup.PageBytes {
			err = a.flush(ctx, i)
		}
		if err == nil {
			err = take(i, records)
		}
		if err == nil && i == len(m.files)-1 {
			err = a.flush(ctx, i+1)
		}
		return err
	})
}

// storePatches sends each file by itself, since the records of a key must be consecutive in a request.
func (a *applier) storePatches(ctx context.Context, done int) error {
	m := a.points
	var files []file
	for _, i := range a.patches[done:] {
		files = append(files, m.files[i])
	}
	return m.eachFile(ctx, "patching", files, func(i int, records []byte, err error) error {
		if err != nil {
			return err
		}
		point := m.numberOf(a.patches[done+i])
		_ = backup.EachRecord(records, func(rec backup.Record) error { // readFile has checked them
			if from := a.patched[kv.Key{DB: rec.DB, Name: string(rec.Key)}]; rec.Form == backup.Patch && from != 0 && point >= from {
				a.page = rec.Append(a.page)
			}
			return nil
		})
		return a.flush(ctx, len(m.files)+done+i+1)
	})
}

// flush sends the page, with which so many steps are done. After a failure it raises the term before
// it repeats the page, so that the first request cannot undo later ones.
func (a *applier) flush(ctx context.Context, steps int) error {
	if len(a.page) == 0 {
		return nil
	}
	_, done := a.Shards.Progress()
	for start := time.Now(); ; {
		err := a.Post(ctx, backup.PathApply, append(backup.AppendApply(nil, a.id(), a.Shards.Term()), a.page...), new(struct{}))
		if err == nil {
			break
		}
		if !isTransient(err) || time.Since(start) > loadTimeout || !wake.Sleep(ctx, retryPause) || a.change(ctx, a.Shards.Advance(a.run, done), nil) != nil {
			return err
		}
	}
	a.page = a.page[:0]
	if time.Since(a.recorded) < progressInterval {
		return nil
	}
	a.recorded = time.Now()
	return a.change(ctx, a.Shards.Advance(a.run, steps), nil)
}
