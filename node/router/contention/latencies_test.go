package contention

import (
	"testing"

	"shardkv/internal/shard"
	"shardkv/internal/txn"
)

func TestOnlyAGroupThatLagsTheOthersIsLate(t *testing.T) {
	var l Latencies
	var now int64
	shares := []txn.Share{{Group: 1}, {Group: 2}, {Group: 3}}
	for _, phase := range []struct {
		name   string
		took   [3]float64
		rounds int
		late   shard.GID
	}{
		{"at rest", [3]float64{2, 3, 3}, 100, 0},
		{"one stall", [3]float64{2, 3, 300}, 1, 3},
		{"between stalls", [3]float64{2, 3, 3}, 300, 3},
		{"recovered", [3]float64{2, 3, 3}, 2000, 0},
		{"all overloaded", [3]float64{200, 300, 300}, 20, 0},
	} {
		for range phase.rounds {
			now += int64(phase.took[2])
			for i, took := range phase.took {
				l.NoteAnswer(shares[i].Group, took, now)
			}
		}
		if late := l.Late(shares, 1, now); late != phase.late {
			t.Errorf("%s: group %d is late, want %d", phase.name, late, phase.late)
		}
	}
	l.NoteFailure(2, now)
	if l.Late(shares, 1, now+MaxTimeout-1) != 2 || l.Late(shares, 1, now+MaxTimeout) != 0 {
		t.Error("a failure does not make its group late for just a while")
	}
	if l.Timeout() != MaxTimeout {
		t.Errorf("an overloaded cluster gets %v ms", l.Timeout())
	}
}
