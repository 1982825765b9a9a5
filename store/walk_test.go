package store

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"shardkv/internal/tooling/testsize"
)

// answers reads a store in every way and compares with the model at index. That
// the store says it is damaged is an answer too, as long as nothing was wrong
// before.
func answers(s *Store, index uint64) error {
	want := model(index)
	v := s.View()
	defer v.Close()
	for n := range testRows {
		row := testRow(n)
		value, ok := v.Get(row)
		if v.Err() != nil {
			break
		}
		if w, has := want[string(row)]; ok != has || string(value) != w {
			return fmt.Errorf("row %s is %q %v, want %q %v", row, value, ok, w, has)
		}
	}
	got := map[string]string{}
	v.Scan(nil, nil, func(row, value []byte) bool { got[string(row)] = string(value); return true })
	err := errors.Join(v.Err(), s.Err())
	if err == nil && !maps.Equal(got, want) {
		return fmt.Errorf("%d rows, want %d", len(got), len(want))
	}
	if err != nil && !errors.Is(err, ErrDamaged) {
		return fmt.Errorf("%w, want ErrDamaged", err)
	}
	return nil
}

// TestDamageAnywhere flips bits in each file of a store that is not open, and
// cuts each: it opens and answers right, or says that it is damaged. Any other
// error would leave its replica down for good, any other answer be a wrong one.
func TestDamageAnywhere(t *testing.T) {
	t.Parallel()
	tries := 12 // of each file
	if testing.Short() || !testsize.Long() {
		tries = 3
	}
	s := open(t, t.TempDir())
	apply(t, s, 0, 400, every(3))
	flush(t, s)
	apply(t, s, 400, 800, every(3))
	if _, err := s.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	killed := crash(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	rnd := rand.New(rand.NewPCG(3, 4))
	for state, from := range map[string]string{"killed": killed, "closed": s.conf.Dir} {
		opened, refused := 0, 0
		err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			name, _ := filepath.Rel(from, path)
			b, err := os.ReadFile(path)
			used := len(b)
			for ; used > 0 && b[used-1] == 0; used-- {
			}
			for i := 0; i < tries && used > 0 && err == nil; i++ {
				at, changed, what := rnd.IntN(used), slices.Clone(b), ""
				if i%4 == 0 {
					what, changed = fmt.Sprintf("%s: %s cut to %d of %d", state, name, at, len(b)), b[:at]
				} else {
					what = fmt.Sprintf("%s: %s bit %d of byte %d", state, name, i%8, at)
					changed[at] ^= 1 << (i % 8)
				}
				dir := filepath.Join(t.TempDir(), "copy")
				copyTree(t, from, dir)
				damageFile(t, filepath.Join(dir, name), func([]byte) []byte { return changed })
				got, err := Open(config(dir))
				switch {
				case errors.Is(err, ErrDamaged):
					refused++
				case err != nil:
					t.Errorf("%s: %v, want ErrDamaged", what, err)
				default:
					opened++
					if err := answers(got, 800); err != nil {
						t.Errorf("%s: %v", what, err)
					}
					if err := got.Close(); err != nil {
						t.Errorf("%s: close: %v", what, err)
					}
				}
				os.RemoveAll(dir)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Logf("%s: opened %d times, refused %d times", state, opened, refused)
	}
}
