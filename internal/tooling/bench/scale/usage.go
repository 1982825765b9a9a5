package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/tooling/harness"
)

// sample holds the kernel's counters for each node at one moment.
type sample struct {
	at      time.Time
	cpu     []float64 // seconds
	sockets []sockets
}

// sockets has the bytes sent and received on each TCP connection of a process.
type sockets map[endpoints]float64

type endpoints struct{ local, remote string }

func takeSample(c *harness.Cluster) (s sample, err error) {
	out, err := exec.Command("ss", "-HOtnpi", "state", "established").Output()
	if err != nil {
		return s, fmt.Errorf("running ss, of the package iproute2: %w", err)
	}
	byPid := parseSockets(string(out))
	for _, n := range c.Nodes {
		cpu := cpuSeconds(n.Pid())
		if cpu == 0 || !n.Running() {
			return s, fmt.Errorf("/proc has no CPU time of %s, whose log ends: %s", n.Name, n.LogTail(3))
		}
		s.cpu, s.sockets = append(s.cpu, cpu), append(s.sockets, byPid[n.Pid()])
	}
	s.at = time.Now() // Last, because the caller counts the operations next.
	return s, nil
}

// cpuSeconds sums the threads' run times: the ticks of /proc/PID/stat are too coarse
// for an idle process.
func cpuSeconds(pid int) (seconds float64) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	for _, file := range files {
		b, _ := os.ReadFile(file) // The thread may have ended.
		first, _, _ := strings.Cut(string(b), " ")
		nanos, _ := strconv.ParseFloat(first, 64)
		seconds += nanos / 1e9
	}
	return seconds
}

var (
	socketLine = regexp.MustCompile(`(\S+)\s+(\S+)\s+users:.*?pid=(\d+)(.*)`)
	byteCount  = regexp.MustCompile(`bytes_(?:sent|received):(\d+)`)
)

func parseSockets(out string) map[int]sockets {
	byPid := map[int]sockets{}
	for _, m := range socketLine.FindAllStringSubmatch(out, -1) {
		pid, _ := strconv.Atoi(m[3])
		if byPid[pid] == nil {
			byPid[pid] = sockets{}
		}
		total := 0.0
		for _, count := range byteCount.FindAllStringSubmatch(m[4], -1) {
			n, _ := strconv.ParseFloat(count[1], 64)
			total += n
		}
		byPid[pid][endpoints{m[1], m[2]}] = total
	}
	return byPid
}

// since returns each node's CPU seconds and bytes per second. It misses the bytes
// of connections that were closed in between.
func (s sample) since(before sample) (cpu, bytes []float64) {
	seconds := s.at.Sub(before.at).Seconds()
	for i := range s.cpu {
		total := 0.0
		for conn, n := range s.sockets[i] {
			total += max(n-before.sockets[i][conn], 0)
		}
		cpu, bytes = append(cpu, (s.cpu[i]-before.cpu[i])/seconds), append(bytes, total/seconds)
	}
	return cpu, bytes
}

// peerConnections counts each node's connections from or to a peer port.
func (s sample) peerConnections(c *harness.Cluster) []float64 {
	peer := map[string]bool{}
	for _, n := range c.Nodes {
		peer[n.Peer] = true
	}
	counts := make([]float64, len(s.sockets))
	for i := range counts {
		for conn := range s.sockets[i] {
			if peer[conn.local] || peer[conn.remote] {
				counts[i]++
			}
		}
	}
	return counts
}
