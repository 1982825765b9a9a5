package machine_test

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/group/machine"
	"shardkv/internal/version"
	"shardkv/migrate"
)

// If this fails, a new leader shows a wrong progress for a move that it has taken over.
func TestCountCopyEqualsWhatCame(t *testing.T) {
	many := func(db uint8, n int, form string) func(*movingShard) {
		return func(s *movingShard) {
			for i := range n {
				s.do(db, strings.ReplaceAll(form, "#", fmt.Sprint(i)))
			}
		}
	}
	long := strings.Repeat("v", 30_000)
	shapes := map[string]func(*movingShard){
		"short strings":       many(0, 200, "SET s# value"),
		"another database":    many(3, 200, "SET s# value"),
		"long strings":        many(0, 20, "SET l# "+long),
		"small collections":   many(0, 50, "HSET p# a 1 b 2"),
		"large collections":   many(3, 20, "RPUSH c#"+strings.Repeat(" "+long[:100], 200)),
		"one huge collection": many(0, 1000, "ZADD huge # "+long[:50]+"#"),
	}
	for name, fill := range shapes {
		t.Run(name, func(t *testing.T) { checkCountCopy(t, fill) })
	}
	t.Run("mix", func(t *testing.T) {
		checkCountCopy(t, func(s *movingShard) {
			for _, fill := range shapes {
				fill(s)
			}
		})
	})
}

func checkCountCopy(t *testing.T, fill func(*movingShard)) {
	s := newMovingShard(t)
	donor, taker := s.groups[0], s.groups[1]
	for _, g := range s.groups {
		g.step(machine.EncodeUpgrade(s.clock, version.V8))
	}
	fill(s)
	var whole machine.Tally
	for whole.Fraction < 1 {
		donor.machine.Publish().Count(donor.rows, 0, &whole, 1000, 1<<20)
	}
	for _, g := range s.groups {
		g.step(machine.EncodeConfigs(s.clock, oneShardConfig(2, 2)))
	}

	came := map[migrate.Cursor]int64{}
	var total int64
	chunkBytes := int(whole.Bytes / 40)
	for taker.machine.Publish().Shard(0).Status == migrate.Pulling {
		at := migrate.Place{Cursor: taker.machine.Pending()[0].Cursor}
		came[at.Cursor] = total
		checkCopied(t, taker, at.Cursor, total)
		journal := migrate.Journal{ID: 2, Limit: machine.JournalBytes}
		if entry := donor.machine.Publish().Prepare(donor.rows, []migrate.Place{at}, chunkBytes, journal); entry != nil {
			donor.step(entry(s.clock))
		}
		chunks := donor.chunks(t, at, chunkBytes)
		total += chunks[0].DataBytes()
		taker.step(machine.EncodeChunks(s.clock, machine.AppendChunks(nil, chunks)))
	}
	if total != whole.Bytes || len(came) < 10 {
		t.Errorf("%d of %d bytes came, in %d chunks", total, whole.Bytes, len(came))
	}
	// The pull goes on during a count, and later rows must not be included.
	for cursor, bytes := range came {
		checkCopied(t, taker, cursor, bytes)
	}
}

func checkCopied(t *testing.T, g *group, until migrate.Cursor, want int64) {
	t.Helper()
	tally := machine.CopyTally{Until: until}
	for !tally.Done {
		g.machine.Publish().CountCopy(g.rows, 0, &tally, 7, 1<<20)
	}
	if tally.Bytes != want {
		t.Fatalf("counted %d bytes in phase %d after %x, want %d", tally.Bytes, until.Phase, until.After, want)
	}
}
