// Package hostmem finds how much memory the host and the cgroups leave to this process.
package hostmem

import (
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/procfs"
)

// Available returns the bytes that this process can use before it is throttled or killed.
func Available() int64 {
	least := memoryHigh(procfs.DefaultMountPoint)
	for _, read := range []memlimit.Provider{memlimit.FromCgroup, memlimit.FromSystem} {
		if bytes, err := read(); err == nil {
			least = min(least, bytes)
		}
	}
	return int64(least)
}

// AutoTotal returns the limit of the cgroup, or else the host's memory less room for the system.
func AutoTotal() int64 {
	host, _ := memlimit.FromSystem() // If it is unknown, Available counts as the host's.
	return autoTotal(Available(), int64(host))
}

func autoTotal(available, host int64) int64 {
	if available < host {
		return available
	}
	return available - available/8
}

// memoryHigh returns the lowest memory.high of the process's cgroup and its ancestors, or
// math.MaxInt64. systemd's MemoryHigh= sets it, and package memlimit reads only memory.max.
func memoryHigh(proc string) uint64 {
	least := uint64(math.MaxInt64)
	for _, dir := range cgroupFolders(proc) {
		text, _ := os.ReadFile(filepath.Join(dir, "memory.high")) // Without a limit it is missing or "max".
		if bytes, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil && bytes > 0 {
			least = min(least, bytes)
		}
	}
	return least
}

// cgroupFolders returns those of the process and its ancestors in cgroup v2, as far as they are mounted.
func cgroupFolders(proc string) (dirs []string) {
	fs, err := procfs.NewFS(proc)
	if err != nil {
		return nil
	}
	self, err := fs.Self()
	if err != nil {
		return nil
	}
	cgroups, _ := self.Cgroups()
	mounts, _ := self.MountInfo()
	for _, cgroup := range cgroups {
		for _, mount := range mounts {
			if cgroup.HierarchyID == 0 && mount.FSType == "cgroup2" {
				dirs = append(dirs, foldersIn(mount, cgroup.Path)...)
			}
		}
	}
	return dirs
}

// mountEscapes undoes the escapes of paths in mountinfo.
var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// foldersIn returns the folders from a mount point down to a cgroup, if the mount includes that.
func foldersIn(mount *procfs.MountInfo, cgroup string) []string {
	below, err := filepath.Rel(mountEscapes.Replace(mount.Root), cgroup)
	if err != nil || !filepath.IsLocal(below) {
		return nil
	}
	top := mountEscapes.Replace(mount.MountPoint)
	dirs := []string{top}
	for ; below != "."; below = filepath.Dir(below) {
		dirs = append(dirs, filepath.Join(top, below))
	}
	return dirs
}
