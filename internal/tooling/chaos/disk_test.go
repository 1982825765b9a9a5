//go:build chaos

package chaos

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"shardkv/internal/tooling/chaos/plan"
)

// rebuildBound is how long a damaged replica may take to be a full voter again:
// 60 s for small data, and some, since they count from the end of other faults.
const rebuildBound = 90 * time.Second

// scrubBound is how long the first reading of a store's tables may take: at 2 MB/s,
// and once more if the replica is made anew.
const scrubBound = 2 * time.Minute

const scrubsMetric = `shardkv_store_scrubs_total{group="%d"}`

// syncs are the calls that make data durable; an append to the log is one of the last two.
// Replies to three clients or more at once are an io_submit too, which strace cannot tell apart:
// while that is delayed the whole node stands still.
const syncs = "fsync,fdatasync,pwrite64,io_submit"

// trace attaches strace to a process with an injection; the result detaches it.
func trace(m *member, inject string) (detach func() error, err error) {
	cmd := exec.Command("strace", "-f", "-qq", "-o", "/dev/null", "-p", strconv.Itoa(m.Pid()),
		"-e", "trace="+syncs, "-e", "inject="+syncs+":"+inject)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return func() error {
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
			return err
		}
		_ = cmd.Wait() // its status says only that it was ended
		return nil
	}, nil
}

// slowSync makes each fsync of a node wait 0.1 to 3 s.
func (n *nemesis) slowSync(ctx context.Context, s plan.Step, m *member) (bool, error) {
	if !n.env.take(ctx, n.w, process, m) {
		return false, nil
	}
	defer n.env.give(process, m)
	if !m.Running() {
		return false, m.up()
	}
	delay := 100_000 + s.Arg%2_900_000
	n.w.note("%s %s by %d ms for %.2fs", s.Kind, m.Name, delay/1000, s.For.Seconds())
	detach, err := trace(m, fmt.Sprint("delay_enter=", delay))
	if err != nil {
		return false, err
	}
	wait(ctx, s.For)
	err = detach()
	n.w.note("%s %s is over", s.Kind, m.Name)
	return true, errors.Join(err, m.up()) // a node may give up on such a disk
}

// failSync fails each fsync of a node with EIO, then restarts it.
func (n *nemesis) failSync(ctx context.Context, s plan.Step, m *member) (bool, error) {
	if !n.env.take(ctx, n.w, damage, m) {
		return false, nil
	}
	defer n.env.give(damage, m)
	if !m.Running() {
		return false, m.up()
	}
	n.w.note("%s %s for %.2fs", s.Kind, m.Name, s.For.Seconds())
	detach, err := trace(m, "error=EIO")
	if err != nil {
		return false, err
	}
	wait(ctx, s.For)
	err = errors.Join(detach(), m.down(), m.up())
	n.rebuilt(ctx, s, m)
	return true, err
}

// full fills the small disk, wholly or below the store's reserve, and frees it.
func (n *nemesis) full(ctx context.Context, s plan.Step, m *member) (bool, error) {
	if !n.env.take(ctx, n.w, process, m) {
		return false, nil
	}
	defer n.env.give(process, m)
	var at syscall.Statfs_t
	if err := syscall.Statfs(n.w.mounted, &at); err != nil {
		return false, err
	}
	left := int64(s.Arg%2) * (64 << 20)
	size := int64(at.Bavail)*at.Bsize - left
	if size <= 0 {
		return false, nil
	}
	n.w.note("%s %s, %d MiB left, for %.2fs", s.Kind, m.Name, left>>20, s.For.Seconds())
	ballast := filepath.Join(n.w.mounted, "ballast")
	file, err := os.Create(ballast)
	if err != nil {
		return false, err
	}
	defer file.Close()
	for ; size > 0 && err == nil; size -= 16 << 20 { // the product may take the rest first
		err = syscall.Fallocate(int(file.Fd()), 0, at.Bsize, min(size, 16<<20))
		if err == nil {
			_, err = file.Seek(0, 2)
		}
		if err == nil {
			_, err = file.Write(make([]byte, min(size, 16<<20)))
		}
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = nil
	}
	wait(ctx, s.For)
	err = errors.Join(err, os.Remove(ballast))
	if !m.Running() {
		m.drowned.Add(1)
	}
	n.w.note("%s %s is over", s.Kind, m.Name)
	return true, errors.Join(err, m.up())
}

// damage takes or spoils the disk of a node that does not run, and waits until
// its replicas are whole again. A damaged table may hide until it is read.
func (n *nemesis) damage(ctx context.Context, s plan.Step, m *member) (bool, error) {
	if !n.env.take(ctx, n.w, damage, m) {
		return false, nil
	}
	defer n.env.give(damage, m)
	err := m.down()
	if err != nil {
		return false, err
	}
	hit := spoiled{what: "all"}
	if s.Kind == plan.Wipe {
		err = emptied(m.Dir)
	} else {
		hit, err = spoil(m, s)
	}
	n.w.note("%s %s: %s", s.Kind, m.Name, hit.what)
	wait(ctx, s.For)
	if err = errors.Join(err, m.up()); err != nil {
		return true, err
	}
	if strings.HasSuffix(hit.path, ".sst") {
		n.scrubbed(ctx, s, m, hit.gid)
	}
	n.rebuilt(ctx, s, m)
	return true, nil
}

// emptied empties a data directory; that of the small disk is a mount and stays.
func emptied(dir string) (err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) { // its node has never run
		return nil
	}
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}

// spoiled is a file that was damaged.
type spoiled struct {
	gid  int    // of its replica; 0 = the ctrler
	path string // empty: none was
	what string // was done, for people
}

// spoil damages one file of one replica.
func spoil(m *member, s plan.Step) (hit spoiled, err error) {
	rnd := rand.New(rand.NewPCG(s.Arg, 2))
	var gids []int
	if m.Ctrler {
		gids = append(gids, 0)
	}
	gids = append(gids, m.Groups...)
	hit.gid = gids[rnd.IntN(len(gids))]
	dir := filepath.Join(m.Dir, "groups", strconv.Itoa(hit.gid))
	if hit.gid == 0 {
		dir = filepath.Join(m.Dir, "ctrler")
	}
	var files []string
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		if info, err := d.Info(); err == nil && info.Size() > 0 {
			files = append(files, path)
		}
		return nil
	})
	if hit.what = "nothing"; err != nil || len(files) == 0 {
		return hit, err
	}
	hit.path = files[rnd.IntN(len(files))]
	info, err := os.Stat(hit.path)
	if err != nil {
		return hit, err
	}
	if s.Kind == plan.Tail {
		by := 1 + rnd.Int64N(min(info.Size(), 4096))
		hit.what = fmt.Sprintf("%s of %d bytes cut by %d", hit.path, info.Size(), by)
		return hit, os.Truncate(hit.path, info.Size()-by)
	}
	hit.what, err = flip(hit.path, used(hit.path, info), rnd)
	return hit, err
}

// used is how much of a file was ever written: the logs are made larger before.
func used(path string, info fs.FileInfo) int64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok && st.Blocks*512 < info.Size() && st.Blocks > 0 {
		return st.Blocks * 512
	}
	return info.Size()
}

// flip inverts one bit in each of 1 to 8 bytes.
func flip(path string, size int64, rnd *rand.Rand) (what string, err error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return "", err
	}
	defer file.Close()
	what = path + " flipped at"
	for range 1 + rnd.IntN(8) {
		at, b := rnd.Int64N(size), make([]byte, 1)
		if _, err := file.ReadAt(b, at); err != nil {
			return what, err
		}
		b[0] ^= 1 << rnd.IntN(8)
		if _, err := file.WriteAt(b, at); err != nil {
			return what, err
		}
		what += fmt.Sprint(" ", at)
	}
	return what, nil
}

// rebuilt waits until the node's replicas are voters again, or the run is over.
func (n *nemesis) rebuilt(ctx context.Context, s plan.Step, m *member) {
	n.until(ctx, s, m, "is whole again", rebuildBound, func(ctx context.Context) error { return n.w.wholeAgain(ctx, m) })
}

// scrubbed waits until every table of a node's replica was read and found whole
// since the node started: what was damaged was found and the replica made anew,
// or the table has gone.
func (n *nemesis) scrubbed(ctx context.Context, s plan.Step, m *member, gid int) {
	n.until(ctx, s, m, "has no damaged table", scrubBound, func(ctx context.Context) error {
		rounds, err := m.view().Metric(ctx, fmt.Sprintf(scrubsMetric, gid))
		if err == nil && rounds == 0 {
			err = errors.New("its tables have not been read yet")
		}
		return err
	})
}

// until waits until what is true of a node, or the run is over. A replica that
// is damaged never ends its node.
func (n *nemesis) until(ctx context.Context, s plan.Step, m *member, what string, within time.Duration, check func(context.Context) error) {
	bound := time.After(within)
	for {
		if !m.Running() {
			n.fault(fmt.Errorf("%s %s: it ended, and said: %s", s.Kind, m.Name, m.LogTail(1)))
			return
		}
		err := check(ctx)
		if err == nil {
			n.w.note("%s %s %s", s.Kind, m.Name, what)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-bound:
			n.w.note("%s %s: after %v it is not yet so that it %s: %v", s.Kind, m.Name, within, what, err)
			return
		case <-time.After(500 * time.Millisecond):
		}
	}
}
