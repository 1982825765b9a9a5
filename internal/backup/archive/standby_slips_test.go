package archive

import (
	"context"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/standby"
	"shardkv/internal/tooling/testsize"
)

// twoSites has an open cluster and an empty standby without faults. No follower runs.
type twoSites struct {
	*standbyWorld
	*rig
	t          *testing.T
	east, west Options
}

func withTwoSites(t *testing.T, test func(s *twoSites)) {
	simulate(t, nil, func(r *rig) {
		w := &standbyWorld{t: r.t, Rand: rand.New(rand.NewPCG(0, 3)), mem: r.mem, reached: testsize.Reached{}}
		w.begin()
		defer w.stop()
		w.demote(w.standby, false)
		s := &twoSites{standbyWorld: w, rig: r, t: r.t, east: r.Options, west: r.Options}
		s.east.Post = w.primary.post
		s.west.Post = w.standby.post
		test(s)
	})
}

func (s *twoSites) incr() (reply kv.Reply) {
	c := s.primary
	s.locked(func() { reply = c.send(c.batch(c.config.Map().Of([]byte("n")), s.command("INCR n"))) })
	return reply
}

// savePoints saves so many at the primary, each after a write.
func (s *twoSites) savePoints(o Options, n int) {
	writer, err := OpenWriter(s.ctx, o)
	must(s.t, err)
	defer writer.Close()
	for range n {
		s.incr()
		_, err := writer.Save(s.ctx, true)
		must(s.t, err)
	}
}

func (s *twoSites) applyPoints(o Options) error {
	_, err := (&standbyWatch{o: o, silence: time.Hour}).step(s.ctx)
	return err
}

// markFinal closes the primary, and returns a Writer whose next point is the final one.
func (s *twoSites) markFinal(o Options) *Writer {
	site, err := o.readSite(s.ctx)
	must(s.t, err)
	must(s.t, site.change(s.ctx, site.Shards.Demote(standby.Point{}), nil))
	writer, err := OpenWriter(s.ctx, o)
	must(s.t, err)
	writer.demoted = site
	return writer
}

func TestDiscardAtThePrimaryCanBeUndone(t *testing.T) {
	withTwoSites(t, func(s *twoSites) {
		s.savePoints(s.east, 1)
		s.incr()
		s.demote(s.primary, true)
		s.wantError(s.applyPoints(s.east), "--as-is")
		_, err := Promote(s.ctx, s.east, false)
		s.wantError(err, "--as-is")
		_, err = PromoteAsIs(s.ctx, s.east)
		must(s.t, err)
		if reply := s.incr(); reply.Int != 3 {
			s.t.Errorf("the third INCR gives %+v", reply)
		}

		s.demote(s.primary, true)
		if p, err := Promote(s.ctx, s.east, true); err != nil || !p.WritesLost {
			s.t.Errorf("a forced reload: %+v, %v", p, err)
		}
	})
}

func TestSecondDestinationUndoesNoWrite(t *testing.T) {
	withTwoSites(t, func(s *twoSites) {
		second := s.east
		second.Storage = &memStorage{files: map[string][]byte{}}
		s.savePoints(second, 3)
		s.incr()
		writer := s.markFinal(s.east)
		_, err := writer.Save(s.ctx, false)
		must(s.t, err)
		writer.Close()
		must(s.t, writer.demoted.settle(s.ctx))
		s.wantError(s.applyPoints(second), "another destination")
	})
}

// stalledFolder fails to store manifests of points while down is set.
type stalledFolder struct {
	folder
	down *bool
}

func (f stalledFolder) put(ctx context.Context, name string, data []byte) error {
	if _, isPoint := parsePoint(name); isPoint && *f.down {
		return errOutage
	}
	return f.folder.put(ctx, name, data)
}

func TestNoFinalPointIsListedAfterAReopening(t *testing.T) {
	dir := t.TempDir()
	withTwoSites(t, func(s *twoSites) {
		down := false
		s.east.Storage = stalledFolder{folder(dir), &down}
		s.savePoints(s.east, 1)
		writer := s.markFinal(s.east)
		defer writer.Close()
		down = true
		_, err := writer.Save(s.ctx, false)
		s.wantError(err, errOutage.Error())
		down = false
		_, err = Promote(s.ctx, s.east, true)
		must(s.t, err)
		if _, err := writer.Save(s.ctx, false); !isConflict(err) {
			s.t.Errorf("an open cluster has saved a final point: %v", err)
		}
	})
}

func TestBackupOfAStandbyHasAWholePoint(t *testing.T) {
	withTwoSites(t, func(s *twoSites) {
		s.savePoints(s.east, 1)
		must(s.t, s.applyPoints(s.west))
		plain := s.west
		plain.Storage = &memStorage{files: map[string][]byte{}}
		_, err := Create(s.ctx, plain)
		must(s.t, err)

		s.savePoints(s.east, 1)
		killed := s.west
		killed.Post = func(ctx context.Context, path string, in, out any) error {
			if path == backup.PathApply {
				return errOutage
			}
			return s.west.Post(ctx, path, in, out)
		}
		s.wantError(s.applyPoints(killed), errOutage.Error())
		plain.Storage = &memStorage{files: map[string][]byte{}}
		_, err = Create(s.ctx, plain)
		s.wantError(err, "whole point")
	})
}

func TestPromotionByRootKeepsTheOwnerOfAFolder(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	const service = 4242
	dir := t.TempDir()
	withTwoSites(t, func(s *twoSites) {
		s.east.Storage = folder(dir)
		s.west.Storage = folder(dir)
		s.forced = true
		s.startFollow(s.east)() // Unlike a bare Writer, it lets the promotion begin the first term.
		must(s.t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error { return os.Chown(path, service, service) }))
		_, err := Promote(s.ctx, s.west, true)
		must(s.t, err)
		killed, err := folder(dir).lock(s.ctx, false)
		must(s.t, err)
		defer killed.release()
		must(s.t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err == nil && info.Sys().(*syscall.Stat_t).Uid != service {
				s.t.Errorf("%s is root's", path)
			}
			return err
		}))
	})
}
