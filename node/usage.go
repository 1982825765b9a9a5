package node

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"shardkv/node/redis/sentinel/demand"
)

// usageMeter returns a function that reads this node's usage, about once a second.
// It skips the costlier readings while the node has too few commands to be busy.
func (n *Node) usageMeter() func() demand.Usage {
	start := time.Now()
	var last demand.Usage
	return func() demand.Usage {
		u := demand.Usage{Uptime: time.Since(start).Seconds(), Ran: ranOnProcessor().Seconds(), Waited: last.Waited}
		u.Processors = runtime.GOMAXPROCS(0)
		u.Commands, u.Queueing = n.redis.Commands()
		if u.Since(last).Rate >= demand.MinRate {
			u.Waited = waitedForProcessor().Seconds()
			u.SeveralAddresses = n.redis.Clients().ActiveAddresses() > 1
		}
		last = u
		return u
	}
}

func ranOnProcessor() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // It fails only for bad arguments.
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// waitedForProcessor returns how long the threads were ready and did not run, because of other
// processes or a CPU quota. Only Linux tells.
func waitedForProcessor() (total time.Duration) {
	files, _ := filepath.Glob("/proc/self/task/*/schedstat")
	for _, file := range files {
		var ran, waited time.Duration
		text, _ := os.ReadFile(file) // The thread may have ended.
		_, _ = fmt.Sscan(string(text), &ran, &waited)
		total += waited
	}
	return total
}
