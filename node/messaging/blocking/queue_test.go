package blocking

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestQueueKeepsEachNodesOrderHoweverTicketsArrive(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		sessions := []*session{{}, {}, {}}
		var q queue
		for _, id := range random.Perm(200) {
			since := time.Unix(int64(id+random.IntN(30)), 0) // later by the delay of its update
			q.insert(&entry{id: uint64(id + 1), session: sessions[random.IntN(3)], since: since})
		}
		lastID := map[*session]uint64{}
		for i, e := range q.entries {
			if e.id < lastID[e.session] {
				t.Fatalf("seed %d: ticket %d is behind its node's ticket %d", seed, e.id, lastID[e.session])
			}
			lastID[e.session] = e.id
			if i > 0 && e.since.Before(q.entries[i-1].since) {
				t.Fatalf("seed %d: ticket %d is behind a younger one", seed, e.id)
			}
		}
	}
}
