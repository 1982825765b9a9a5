package machine_test

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"shardkv/internal/kv"
	"shardkv/internal/version"
)

// BenchmarkWalks is what one replica does for commands on collections of 100,000 elements,
// and of 100. cpu-ns/op includes the garbage collector and the store's background work.
func BenchmarkWalks(b *testing.B) {
	const n = 100_000
	for _, place := range []string{"memtable", "tables"} {
		for _, c := range []struct {
			name, fill, command string
			elements            int
		}{
			{"lrem", "rpush k| job:%012d", "lrem k 1 absent", n},
			{"lrem-reverse", "rpush k| job:%012d", "lrem k -1 absent", n},
			{"lpos", "rpush k| job:%012d", "lpos k absent", n},
			{"linsert", "rpush k| job:%012d", "linsert k before job:000000010000 x", n},
			{"lrange", "rpush k| job:%012d", "lrange k 0 99", n},
			{"zrange", "zadd k| %d m%[1]d", "zrange k 0 99", n},
			{"hgetall", "hset k| field%d value%[1]d", "hgetall k", 100},
			{"smembers", "sadd k| member%d", "smembers k", 100},
		} {
			b.Run(place+"/"+c.name, func(b *testing.B) {
				s := newFilled(b, c.fill, c.elements, place == "tables")
				command := s.parse("%s", c.command)
				command.Large = command.IsWrite()
				view, rows := s.machine.Publish(), s.store.View()
				defer rows.Close()
				loopWithCPU(b, func() {
					if command.IsWrite() {
						s.write(command)
					} else {
						view.Read(rows, 0, command)
					}
				})
			})
		}
		// These are entries of 20 commands.
		for _, c := range []struct{ name, fill, command string }{
			{"zadd-rescore", "zadd k| %d element:%012[1]d", "zadd k %[1]d element:%012[2]d"},
			{"zadd-new", "zadd k| %d element:%012[1]d", "zadd k %[1]d new:%[2]d:%[1]d"},
			{"lmove", "rpush k| job:%012d", "lmove k k left right%.0[3]s"},
		} {
			b.Run(place+"/"+c.name, func(b *testing.B) {
				s, commands := newFilled(b, c.fill, n, place == "tables"), make([]kv.Command, 20)
				loopWithCPU(b, func() {
					for i := range commands {
						commands[i] = s.parse(c.command, rand.IntN(n), rand.IntN(n), "")
					}
					s.write(commands...)
				})
			})
		}
	}
}

// newFilled has one collection. fill is a command, a bar, and the format of an element.
func newFilled(b *testing.B, fill string, n int, flushed bool) *stored {
	s := newStored(b, version.Latest, 0)
	command, element, _ := strings.Cut(fill, "|")
	for from := 0; from < n; from += 1000 {
		text := []byte(command)
		for i := from; i < min(from+1000, n); i++ {
			text = fmt.Appendf(text, element, i)
		}
		s.write(s.parse("%s", text))
	}
	if flushed {
		if _, err := s.store.Checkpoint(); err != nil {
			b.Fatal(err)
		}
	}
	return s
}

func loopWithCPU(b *testing.B, step func()) {
	used := func() time.Duration {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
			b.Fatal(err)
		}
		return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	step() // sorts the memtable
	runtime.GC()
	before := used()
	for b.Loop() {
		step()
	}
	b.ReportMetric(float64(used()-before)/float64(b.N), "cpu-ns/op")
}
