package clientio

import "testing"

func TestNewestHandshakeGoesFirst(t *testing.T) {
	q := handshakeQueue{free: 1}
	first := q.join()
	oldest := q.join()
	newer := q.join()
	q.leave(q.join()) // Its client gives up.
	for i, turn := range []chan struct{}{first, newer, oldest} {
		select {
		case <-turn:
		default:
			t.Fatalf("handshake %d still waits", i)
		}
		if len(q.waiting) != 2-i {
			t.Fatalf("%d wait beside handshake %d", len(q.waiting), i)
		}
		q.leave(turn)
	}
	if q.free != 1 {
		t.Errorf("%d turns are free", q.free)
	}
}
