package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	// A short period keeps the pauses of a throttled node far below Raft's timeouts.
	quotaPeriodMicros = 10_000
	// The kernel grants no less than a millisecond in a period.
	minQuota = 0.1
)

var cpuController = regexp.MustCompile(`(?m)^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$`)

// ownCgroup returns the folder of this process in version 1 of the cpu controller. The nodes'
// groups are made below it, so that its limits still hold for them.
func ownCgroup() (string, error) {
	list, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	match := cpuController.FindSubmatch(list)
	if match == nil {
		return "", errors.New("version 1 of the cpu control group is not mounted")
	}
	return filepath.Join("/sys/fs/cgroup/cpu", string(match[1])), nil
}

// withQuota gives each node so many cores while use runs.
func withQuota(c *harness.Cluster, cores float64, use func() error) (err error) {
	const hint = "set a CPU quota, which -quota 0 does without: %w"
	if cores == 0 {
		return use()
	}
	parent, err := ownCgroup()
	if err != nil {
		return fmt.Errorf(hint, err)
	}
	for _, n := range c.Nodes {
		dir := filepath.Join(parent, fmt.Sprint("shardkv-scale-", n.Pid()))
		if err := os.Mkdir(dir, 0o755); err != nil {
			return fmt.Errorf(hint, err)
		}
		defer func() {
			// Only an empty group can be removed.
			err = errors.Join(err, writeNumber(parent, "cgroup.procs", n.Pid()), os.Remove(dir))
		}()
		failure := errors.Join(
			writeNumber(dir, "cpu.cfs_period_us", quotaPeriodMicros),
			writeNumber(dir, "cpu.cfs_quota_us", int(cores*quotaPeriodMicros)),
			writeNumber(dir, "cgroup.procs", n.Pid()))
		if failure != nil {
			return fmt.Errorf(hint, failure)
		}
	}
	return use()
}

func writeNumber(dir, file string, n int) error {
	return os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, n), 0o644)
}

// waitedForCore returns how long this process's threads were ready and did not run. A starved load
// generator makes batches smaller, while the nodes still look busy. It is 0 if the kernel does not say.
func waitedForCore() (total time.Duration) {
	files, _ := filepath.Glob("/proc/self/task/*/schedstat")
	for _, file := range files {
		var ran, waited time.Duration
		text, _ := os.ReadFile(file) // The thread may have ended.
		_, _ = fmt.Sscan(string(text), &ran, &waited)
		total += waited
	}
	return total
}
