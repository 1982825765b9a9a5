package consensus

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"shardkv/internal/tooling/testsize"
)

// stopped is what a replica left behind: files, and what its machine had saved.
type stopped struct {
	files map[string][]byte // by path in the replica's directory
	saved []byte
	term  uint64
	want  []string // commands
}

func filesIn(t testing.TB, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	err := filepath.WalkDir(dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		name, _ := filepath.Rel(dir, path)
		files[name], err = os.ReadFile(path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// leftBehind returns a replica of several segments whose machine lacks what the
// last of them hold, closed or killed.
func leftBehind(w *world, killed bool) (s stopped) {
	l := w.form("a")
	for i := range 40 {
		if i == 20 {
			if err := l.checkpoint(); err != nil {
				w.t.Fatal(err)
			}
			s.saved = w.disks["a"].saved
		}
		cmd := fmt.Sprint(i, strings.Repeat(".", 5<<10))
		w.propose(l, cmd)
		s.want = append(s.want, cmd)
	}
	s.term = l.Term()
	if killed {
		s.files = filesIn(w.t, l.c.Dir)
	}
	w.stop("a")
	if !killed {
		s.files = filesIn(w.t, l.c.Dir)
	}
	return s
}

// open opens the replica with the file replaced and says what it has applied once it
// leads; or the error.
func (s stopped) open(w *world, name string, b []byte) (commands []string, term uint64, err error) {
	c := w.config("a")
	c.Dir = filepath.Join(w.t.TempDir(), "copy")
	c.Machine = openMachine(&disk{saved: s.saved})
	for file, whole := range s.files {
		if file == name {
			whole = b
		}
		path := filepath.Join(c.Dir, file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, whole, 0o600)); err != nil {
			w.t.Fatal(err)
		}
	}
	defer os.RemoveAll(c.Dir)
	r, err := Open(context.Background(), c)
	if err != nil {
		return nil, 0, err
	}
	defer r.Close()
	term = r.Term()
	w.replicas["a"] = r
	defer delete(w.replicas, "a")
	w.leader()
	return r.c.Machine.(*machine).commands(), term, nil
}

// TestDamagedFilesOfReplica flips bits in each file of a replica that does not
// run, and cuts each. It opens with all it had, or is damaged: never with less,
// never with another error, which would keep it down.
func TestDamagedFilesOfReplica(t *testing.T) {
	t.Parallel()
	tries := 25 // of each file
	if testing.Short() || !testsize.Long() {
		tries = 4
	}
	for _, killed := range []bool{false, true} {
		t.Run(fmt.Sprint("killed ", killed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				s := leftBehind(w, killed)
				rnd := rand.New(rand.NewPCG(1, 2))
				opened, refused := 0, 0
				for name, whole := range s.files {
					used := len(strings.TrimRight(string(whole), "\x00"))
					if used == 0 {
						continue // nothing yet, such as a segment that was just begun
					}
					for i := range tries {
						b, what := slices.Clone(whole), ""
						if at := rnd.IntN(used); i%3 == 0 {
							what, b = fmt.Sprintf("%s cut to %d of %d", name, at, len(b)), b[:at]
						} else {
							what = fmt.Sprintf("%s bit %d of byte %d", name, i%8, at)
							b[at] ^= 1 << (i % 8)
						}
						got, term, err := s.open(w, name, b)
						switch {
						case errors.Is(err, ErrDamaged), errors.Is(err, ErrDataLoss):
							refused++
							continue
						case err != nil:
							t.Errorf("%s: %v, want ErrDamaged", what, err)
						case term < s.term:
							t.Errorf("%s: opened in term %d after %d", what, term, s.term)
						case !slices.Equal(got, s.want):
							t.Errorf("%s: %d of %d commands", what, len(got), len(s.want))
						}
						opened++
					}
				}
				t.Logf("%d files: opened whole %d times, refused %d times", len(s.files), opened, refused)
			})
		})
	}
}

// If this fails, the only replica with the newest write is refused as a candidate, because an entry
// that it no longer needs is damaged.
func TestDamagedAppliedEntryBlocksNoElection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		l := w.form("a", "b", "c")
		followers := w.others(l)
		best, behind := followers[0], followers[1]
		w.propose(l, "applied")
		w.same("applied")
		if err := w.replicas[best].checkpoint(); err != nil {
			t.Fatal(err)
		}
		damaged := w.machine(best).Meta().Index
		w.propose(l, "on all")
		w.same("applied", "on all")
		w.stop(behind)
		w.propose(l, "on two")
		w.stop(l.c.ID)
		w.stop(best)
		pass(time.Second)
		w.start(behind)
		w.tune = func(c *Config) {
			f := new(faulty)
			f.flip.Store(damaged)
			c.hooks.store = func(s raft.LogStore) raft.LogStore { f.LogStore = s; return f }
		}
		w.start(best)
		w.leader()
		w.same("applied", "on all", "on two")
	})
}
