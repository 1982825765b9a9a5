package precheck

import (
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/migrate"
)

// send hands out the changes that follow a cursor.
func send(th *Throttle, j migrate.Journal, from migrate.Cursor) migrate.Cursor {
	next := from
	next.Offset = min(j.End, from.Offset+j.ChunkBytes())
	th.Sent(machine.Chunk{Live: true, From: from, Next: next, Backlog: j.End - next.Offset})
	return next
}

func TestEveryMoveEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, perChunk := range []uint64{200 << 10, 1 << 20, 16 << 20} {
			var th Throttle
			j := migrate.Journal{ID: 1, End: perChunk, Limit: machine.JournalBytes}
			at := migrate.Cursor{Journal: 1, Phase: migrate.CatchUp}
			for chunks := 0; !j.CaughtUp(at); chunks++ {
				if chunks == 200 {
					t.Fatalf("writers of %d bytes per chunk are still %d ahead", perChunk, j.End-at.Offset)
				}
				if at = send(&th, j, at); !th.Holds(0, j) {
					j.End += perChunk
				}
			}
		}
	})
}

func TestOutageOfTheRecipient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var th Throttle
		j := migrate.Journal{ID: 1, End: 1 << 20, Limit: machine.JournalBytes}
		at := migrate.Cursor{Journal: 1, Phase: migrate.CatchUp}
		send(&th, j, at)
		if j.End = 1 << 30; !th.Holds(0, j) || th.Holds(1, j) {
			t.Error("want this shard throttled, and no other")
		}
		for range 11 { // it asks and never commits
			<-time.After(stallTimeout / 10)
			send(&th, j, at)
		}
		if th.Holds(0, j) {
			t.Error("writers wait for a recipient that makes no progress")
		}
		for held := 0; j.End-at.Offset > maxBacklog; held++ {
			if at = send(&th, j, at); !th.Holds(0, j) {
				j.End, held = j.End+1<<20, 0
			} else if held > 8 {
				t.Fatal("writers wait until the whole backlog is sent")
			}
		}
	})
}
