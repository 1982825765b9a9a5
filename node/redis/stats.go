package redis

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
)

// commandStats is a line of INFO commandstats.
type commandStats struct {
	name          string // in capitals, for the slow log
	calls, micros atomic.Int64
	rejected      atomic.Int64 // refused before execution; not among the calls
	failed        atomic.Int64 // calls that were answered with an error
}

func (s *commandStats) add(calls int, each time.Duration) {
	s.calls.Add(int64(calls))
	s.micros.Add(int64(calls) * each.Microseconds())
}

// stats has the counters of every command and subcommand, by its full name.
type stats map[string]*commandStats

func newStats() stats {
	s := make(stats)
	for _, cmd := range table {
		s[cmd.fullName] = &commandStats{name: strings.ToUpper(cmd.Name)}
		for _, sub := range cmd.subs {
			s[sub.fullName] = new(commandStats)
		}
	}
	return s
}

// section lists the commands that clients have sent.
func (s stats) section() Section {
	section := Section{Name: "Commandstats"}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		calls, rejected, micros := s[name].calls.Load(), s[name].rejected.Load(), s[name].micros.Load()
		if calls+rejected > 0 {
			section.Fields = append(section.Fields, Field{"cmdstat_" + name, fmt.Sprintf(
				"calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
				calls, micros, float64(micros)/float64(max(calls, 1)), rejected, s[name].failed.Load())})
		}
	}
	return section
}

// reject refuses a command before its execution. cmd is nil for an unknown one.
func (c *conn) reject(cmd *command, text string) {
	if cmd != nil {
		c.server.stats[cmd.fullName].rejected.Add(1)
	}
	c.refuse(text)
}

// recordData counts commands on data that were executed together, and logs them if
// that was slow. A run of one command updates the shared counters once.
func (c *conn) recordData(cmds []kv.Command, replies []kv.Reply, took time.Duration) {
	run := 0
	for i, cmd := range cmds {
		if i < len(replies) && replies[i].Kind == kv.Error {
			c.server.stats[cmd.Name()].failed.Add(1)
		}
		if run++; i+1 == len(cmds) || cmds[i+1].Op != cmd.Op {
			c.server.stats[cmd.Name()].add(run, took)
			run = 0
		}
	}
	if c.server.slow.Slow(took) {
		call := c.slowCall(took)
		for _, cmd := range cmds {
			c.server.slow.Add(call, c.server.stats[cmd.Name()].name, cmd.Args)
		}
	}
}

// runRecorded runs a command that the node answers itself, counts it, and logs it if it was slow.
func (c *conn) runRecorded(cmd *command, args [][]byte) {
	start, refusals := time.Now(), c.refusals
	cmd.run(c, args)
	took, stats := time.Since(start), c.server.stats[cmd.fullName]
	stats.add(1, took)
	if c.refusals > refusals {
		stats.failed.Add(1)
	}
	if c.server.slow.Slow(took) {
		c.server.slow.Add(c.slowCall(took), string(args[0]), redact(cmd, args[1:]))
	}
}
