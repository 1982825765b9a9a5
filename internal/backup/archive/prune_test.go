package archive

import (
	"context"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"
)

// crowdedStorage has no room for the files that full names.
type crowdedStorage struct {
	Storage
	full func(name string) bool
}

func (s crowdedStorage) put(ctx context.Context, name string, data []byte) error {
	if s.full(name) {
		return syscall.ENOSPC
	}
	return s.Storage.put(ctx, name, data)
}

func TestFullFolderIsPruned(t *testing.T) {
	dir := folder(t.TempDir())
	lockBytes := func() int64 {
		info, err := os.Stat(dir.path(lockName))
		must(t, err)
		return info.Size()
	}
	simulate(t, nil, func(r *rig) {
		r.Storage = dir
		w := r.open()
		defer w.Close()
		r.save(w, true, false, true)
		before := lockBytes()
		w.dest.storage = crowdedStorage{dir, func(string) bool { return lockBytes() >= before }}
		_, pruneErr := w.dest.prune(r.t.Context(), time.Now())
		must(r.t, pruneErr)
		if points, _ := r.wantRestorable(); len(points) != 1 || lockBytes() != before {
			r.t.Fatalf("%d points and %d of %d reserved bytes are left", len(points), lockBytes(), before)
		}
	})
}

func TestChainsExpireWhileACommitLacksRoom(t *testing.T) {
	simulate(t, nil, func(r *rig) {
		r.Storage = crowdedStorage{r.mem, func(name string) bool {
			points, _ := listPoints(r.t.Context(), r.mem)
			return strings.HasPrefix(name, pointsDir) && len(points) >= 4
		}}
		_, err := r.follow(shortKeep, 5)
		must(r.t, err)
		r.wantRestorable()
	})
}
