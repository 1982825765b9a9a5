package waitlist

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// filled returns a list to which one number came each second.
func filled(n int) (l *List[int], places []Place) {
	l = new(List[int])
	for i := range n {
		places = append(places, l.Push(i))
		<-time.After(time.Second)
	}
	return l, places
}

func drain(l *List[int]) (order []int) {
	for l.Len() > 0 {
		order = append(order, l.Pop())
	}
	return order
}

func TestOldestFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, places := filled(4)
		if !l.Remove(places[0]) || !l.Remove(places[2]) || l.Remove(places[2]) {
			t.Error("Remove does not tell which items were there")
		}
		if order := drain(l); !slices.Equal(order, []int{1, 3}) {
			t.Errorf("served %v", order)
		}
	})
}

func TestHangUpLetsYoungItemsPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, places := filled(6)
		l.Remove(places[0])
		l.NoteHangUp(places[0])
		if order := drain(l); !slices.Equal(order, []int{3, 4, 5, 2, 1}) {
			t.Errorf("served %v", order)
		}
	})
}

func TestOneHangUpLetsFewPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, places := filled(100)
		l.Remove(places[0])
		l.NoteHangUp(places[0])
		if at := slices.Index(drain(l), 1); at != passesPerHangUp {
			t.Errorf("%d have passed the oldest", at)
		}
	})
}
