package paging

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/transport"
)

// counting is a source whose pages hold their number.
type counting struct {
	next, last int64
	closed     atomic.Bool
}

func (c *counting) Next() (kv.Page, error) {
	c.next++
	return kv.Page{Items: []kv.Reply{kv.IntReply(c.next)}, Last: c.next == c.last}, nil
}

func (c *counting) Close() { c.closed.Store(true) }

// lossy is a network that loses every third answer, and all while it is down.
type lossy struct {
	handler transport.Handler
	calls   atomic.Int64
	down    atomic.Bool
}

func (l *lossy) Handle(_ transport.Kind, h transport.Handler) { l.handler = h }

func (l *lossy) Ask(ctx context.Context, _ string, _ transport.Kind, req []byte) ([]byte, error) {
	if l.down.Load() {
		return nil, transport.ErrNotSent
	}
	answer, err := l.handler(ctx, "", req)
	if l.calls.Add(1)%3 == 0 {
		return nil, errors.New("lost")
	}
	return answer, err
}

func pinned(t *testing.T, s *Service, pages int64) (*Reader, *counting) {
	c := &counting{last: pages}
	id, _ := s.pins.add(t.Context(), func() source { return c })
	return &Reader{service: s, node: "other", id: id}, c
}

func TestSlowReaderGetsEachPageOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, c := pinned(t, New("self", MaxPins, new(lossy), nil), 10)
		var seen int64
		err := r.Each(t.Context(), time.Second, func(p kv.Page) error {
			if seen++; p.Items[0].Int != seen {
				t.Errorf("page %d in the place of %d", p.Items[0].Int, seen)
			}
			wake.Sleep(t.Context(), 10*pinIdle)
			return nil
		})
		if wake.Sleep(t.Context(), 2*pinIdle); err != nil || seen != 10 || !c.closed.Load() {
			t.Errorf("%d pages, %v, closed %v", seen, err, c.closed.Load())
		}
	})
}

func TestPinsAreBoundedAndExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(lossy)
		s := New("self", MaxPins, net, nil)
		for range MaxPins - 1 {
			pinned(t, s, 1)
		}
		r, c := pinned(t, s, 10)
		if id, full := s.pins.add(t.Context(), nil); id != 0 || !full {
			t.Fatalf("pin %d beyond the bound", id)
		}
		err := r.Each(t.Context(), time.Second, func(kv.Page) error {
			net.down.Store(true)
			wake.Sleep(t.Context(), pinIdle+time.Second)
			net.down.Store(false)
			return nil
		})
		if !errors.Is(err, errLost) || !c.closed.Load() || len(s.pins.places) != 0 {
			t.Errorf("%v, closed %v, %d pins left", err, c.closed.Load(), len(s.pins.places))
		}
	})
}

// If this fails, a few clients that never read keep everybody from large replies.
func TestStalledPinGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New("self", 2, new(lossy), nil)
		reader, read := pinned(t, s, 10)
		_, stalled := pinned(t, s, 10)
		wake.Sleep(t.Context(), pinStall)
		s.pins.page(reader.id, 1)
		pinned(t, s, 10)
		retried, _ := pinned(t, s, 10)
		if retried.id == 0 || !stalled.closed.Load() || read.closed.Load() {
			t.Errorf("pin %d; closed: the stalled one %v, the other %v", retried.id, stalled.closed.Load(), read.closed.Load())
		}
	})
}
