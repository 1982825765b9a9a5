//go:build chaos

package chaos

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	backupEvery  = 8 * time.Second
	backupBound  = 15 * time.Second // then the command is killed, which the cluster must survive
	restoreBound = 2 * time.Minute
)

// backups takes backups until ctx ends. One may fail under faults, but each that
// succeeds must restore to a consistent bank.
func (r *run) backups(ctx context.Context) {
	restored := 0
	for i := 0; wait(ctx, time.Second); i++ {
		m, dir := r.w.members[i%len(r.w.members)], filepath.Join(r.w.root, fmt.Sprint("backup", i))
		if !m.usable() {
			continue
		}
		check := r.txns.BeginBackup()
		if _, errs, status := m.view().CLI(backupBound, "backup", "create", dir); status != 0 {
			r.w.note("no backup through %s: status %d: %s", m.Name, status, strings.TrimSpace(errs))
			os.RemoveAll(dir)
			continue
		}
		r.w.note("backup through %s", m.Name)
		if err := restore(dir, check); err != nil {
			r.t.Errorf("%s: %v", dir, err)
			return
		}
		restored++
		os.RemoveAll(dir)
		wait(ctx, backupEvery)
	}
	if restored == 0 {
		r.t.Error("no backup succeeded")
	}
}

// restore loads a backup into a new cluster of another shape, and checks that cluster.
func restore(dir string, check func(addr string) error) error {
	root, err := harness.TempRoot()
	if err != nil {
		return err
	}
	defer os.RemoveAll(root)
	c, err := harness.New(root, harness.Settings{Name: "restored", Shards: 5, CtrlerReplicas: 1, GroupReplicas: 1},
		harness.Spec{Name: "r", Ctrler: true, Groups: []int{1}})
	if err != nil {
		return err
	}
	defer c.ReleasePorts()
	defer c.Close()
	if err := c.Start(); err != nil {
		return err
	}
	if err := c.AwaitServing(formBound); err != nil {
		return err
	}
	if _, errs, status := c.Nodes[0].CLI(restoreBound, "backup", "restore", dir); status != 0 {
		return fmt.Errorf("restore: status %d: %s", status, errs)
	}
	return check(c.Nodes[0].Client)
}
