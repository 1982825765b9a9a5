package introspect

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"shardkv/internal/diag"
	"shardkv/internal/kv"
	"shardkv/node/redis/clients"
	"shardkv/node/redis/command"
	"shardkv/node/redis/slowlog"
)

// commandStats is a line of INFO commandstats.
type commandStats struct {
	name     string // in capitals, for the slow log
	latency  latencies
	micros   atomic.Int64
	rejected atomic.Int64 // refused before execution; not among the calls
	failed   atomic.Int64 // calls that were answered with an error
}

func (s *commandStats) add(calls int, each time.Duration) {
	s.latency.add(calls, each.Microseconds())
	s.micros.Add(int64(calls) * each.Microseconds())
}

// Stats counts commands for INFO, the metrics and the slow log, and logs admin commands.
type Stats struct {
	commands map[string]*commandStats // by full name
	received atomic.Int64
	queueing atomic.Int64 // scripts and blocking pops
	errors   atomic.Int64
	byCode   errorStats
	writes   [kv.Databases + 1]writeCounts // by the product's number of the database
	slow     *slowlog.Log
	metrics  *Metrics
	now      func() time.Time
	log      *slog.Logger
}

func newCommandStats() map[string]*commandStats {
	all := make(map[string]*commandStats)
	for _, cmd := range command.Table {
		all[cmd.FullName] = &commandStats{name: strings.ToUpper(cmd.Name)}
		for _, sub := range cmd.Subs {
			all[sub.FullName] = new(commandStats)
		}
	}
	return all
}

// section lists the commands that clients have sent.
func (s *Stats) section() Section {
	section := Section{Name: "Commandstats"}
	for _, name := range slices.Sorted(maps.Keys(s.commands)) {
		calls, rejected, micros := s.commands[name].latency.calls(), s.commands[name].rejected.Load(), s.commands[name].micros.Load()
		if calls+rejected > 0 {
			section.Fields = append(section.Fields, Field{"cmdstat_" + name, fmt.Sprintf(
				"calls=%d,usec=%d,usec_per_call=%.2f,rejected_calls=%d,failed_calls=%d",
				calls, micros, float64(micros)/float64(max(calls, 1)), rejected, s.commands[name].failed.Load())})
		}
	}
	return section
}

// Received counts commands that were read.
func (s *Stats) Received(n int) { s.received.Add(int64(n)) }

// Queueing counts a script or a blocking pop among them.
func (s *Stats) Queueing() { s.queueing.Add(1) }

// Commands returns those two counts.
func (s *Stats) Commands() (received, queueing int64) { return s.received.Load(), s.queueing.Load() }

// ProtocolError counts a connection that sent malformed input.
func (s *Stats) ProtocolError() { s.metrics.Broken.Inc() }

// Replied counts a reply if it is an error.
func (s *Stats) Replied(p kv.Reply) {
	if p.Kind == kv.Error {
		s.errors.Add(1)
		s.byCode.add(p.Data)
		s.metrics.countError(p.Data)
	}
}

// Rejected counts a command that was refused before its execution.
func (s *Stats) Rejected(cmd *command.Command) { s.commands[cmd.FullName].rejected.Add(1) }

// RanData counts commands on data that were executed together, and logs them if
// that was slow. A run of one command updates the shared counters once.
func (s *Stats) RanData(c *clients.Client, cmds []kv.Command, replies []kv.Reply, took time.Duration) {
	s.CountWrites(c.Label().Name, cmds...)
	run := 0
	for i, cmd := range cmds {
		s.metrics.ops[cmd.Op].Observe(took.Seconds())
		if replies[i].Kind == kv.Error {
			s.commands[cmd.Name()].failed.Add(1)
		}
		if run++; i+1 == len(cmds) || cmds[i+1].Op != cmd.Op {
			s.commands[cmd.Name()].add(run, took)
			run = 0
		}
	}
	if s.slow.Slow(took) {
		call := s.slowCall(c, took)
		for _, cmd := range cmds {
			s.slow.Add(call, s.commands[cmd.Name()].name, cmd.Args)
		}
	}
}

// Ran counts a command that the node answered itself, and logs it if it was slow.
func (s *Stats) Ran(c *clients.Client, cmd *command.Command, args [][]byte, p kv.Reply, took time.Duration) {
	s.RanInExec(cmd, p, took)
	s.metrics.local[cmd.FullName].Observe(took.Seconds())
	if s.slow.Slow(took) {
		s.slow.Add(s.slowCall(c, took), string(args[0]), redact(cmd, args[1:]))
	}
}

// RanInExec counts a queued command. The slow log and the histogram show its EXEC.
func (s *Stats) RanInExec(cmd *command.Command, p kv.Reply, took time.Duration) {
	stats := s.commands[cmd.FullName]
	if stats.add(1, took); p.Kind == kv.Error {
		stats.failed.Add(1)
	}
}

// Audit logs an admin command, without its arguments, which may hold secrets.
func (s *Stats) Audit(c *clients.Client, cmd *command.Command) {
	if cmd.OnData || !cmd.Audited() {
		return
	}
	user, addr := c.User().Name, c.IO.RemoteAddr().String()
	s.log.Info("admin action", "user", user, "client", addr, "action", cmd.FullName)
	kind, action := diag.Admin, strings.ToUpper(strings.ReplaceAll(cmd.FullName, "|", " "))
	switch cmd.FullName {
	case "flushall":
		kind = diag.Flush
	case "flushdb":
		kind = diag.Flush
		action += fmt.Sprintf(" in database %d", kv.DBNumber(c.DB()))
	}
	diag.RecordAction(s.log, kind, user, addr, action)
}

func (s *Stats) slowCall(c *clients.Client, took time.Duration) slowlog.Call {
	return slowlog.Call{Time: s.now(), Duration: took, Client: c.IO.RemoteAddr(), ClientName: c.Label().Name, User: c.User().Name}
}
