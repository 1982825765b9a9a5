package presence

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func view(live, quorum bool) View {
	v := View{Known: []string{"other"}, Quorum: quorum}
	if live {
		v.Live = v.Known
	}
	return v
}

func omits(r *Roster) bool {
	nodes, informed := r.Expected()
	return informed && len(nodes) == 0
}

// A node is cut off and paused in turn, and each side notices late.
func TestOmittedNodeHasClosedItsSubscribers(t *testing.T) {
	const start, end, slowestNotice = 5000, 35_000, 5000
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		missedAt := start + random.Int64N(slowestNotice)
		quorumUntil := start + random.Int64N(slowestNotice)
		pausedAt := start + random.Int64N(end)
		wakesAt := pausedAt + random.Int64N(end)
		majority, minority := New(), New()
		closed := false
		for now := int64(0); now < end; now += 1 + random.Int64N(ObserveEvery) {
			majority.Observe(view(now < missedAt, true), now)
			if pausedAt <= now && now < wakesAt {
				continue
			}
			closed = minority.Observe(view(now < quorumUntil, now < quorumUntil), now) || closed
			if omits(majority) && !closed || omits(minority) || closed && now < CloseAfter {
				t.Fatalf("seed %d at %d: closed %v, majority %+v, minority %+v", seed, now, closed, majority, minority)
			}
		}
		if !omits(majority) {
			t.Fatalf("seed %d: the node is still awaited", seed)
		}
	}
}

func TestLongPauseClosesSubscribersDespiteAnOldView(t *testing.T) {
	r := New()
	if r.Observe(view(true, true), 4000) {
		t.Error("a short pause closes subscribers")
	}
	if !r.Observe(view(false, true), 60_000) || omits(r) {
		t.Errorf("after a long pause: %+v", r)
	}
}

func TestSubscribersOfACutOffNodeAreClosedAtItsReturn(t *testing.T) {
	r := New()
	var closed []int64
	for now := int64(0); now < 60_000; now += ObserveEvery {
		inTouch := now == 0 || now >= 25_000
		if r.Observe(view(inTouch, inTouch), now) {
			closed = append(closed, now)
		}
	}
	if !slices.Equal(closed, []int64{CloseAfter, 2 * CloseAfter, 25_000}) {
		t.Errorf("closed at %v", closed)
	}
}

func TestStoppedNodeIsOmittedUntilItReturns(t *testing.T) {
	r := New()
	r.Stopped("other", 0)
	for now := int64(0); now <= CloseAfter; now += ObserveEvery {
		r.Observe(view(true, true), now)
		if omits(r) != (now < CloseAfter) {
			t.Fatalf("at %d: %+v", now, r)
		}
	}
}

func TestOnlyAnUnheardNodeIsOmittedEarly(t *testing.T) {
	r := New()
	r.Observe(view(false, false), 0)
	if len(r.Unheard()) != 0 {
		t.Error("a node without a quorum would trust the few that it reaches")
	}
	r.Observe(view(false, true), ObserveEvery)
	for _, node := range r.Unheard() {
		r.Omit(node)
	}
	if !omits(r) {
		t.Error("the node is still awaited")
	}
	r.Heard("other")
	r.Omit("other")
	if omits(r) {
		t.Error("a late answer hides a node that has returned")
	}
}
