package transport

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// slowConn delays each write.
type slowConn struct {
	net.Conn
	delay *atomic.Int64
}

func (c slowConn) Write(b []byte) (int, error) {
	if d := time.Duration(c.delay.Load()); d > 0 {
		<-time.After(d)
	}
	return c.Conn.Write(b)
}

func TestExpiry(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		name                   string
		kind                   Kind
		lastAnswer, transit    time.Duration // how long they take
		expiry, cancelledAfter time.Duration // the deadline is 5 s
		runs                   int32
		err                    error
	}{
		{name: "slow", kind: KindForward, transit: 4 * s, runs: 1},
		{name: "after the deadline", kind: KindForward, transit: 6 * s, err: ErrBroken},
		{name: "after the expiry", kind: KindForward, transit: 2 * s, expiry: s, err: ErrExpired},
		{name: "in time after a slow answer", kind: KindForward, lastAnswer: 20 * s, runs: 1},
		{name: "late after a slow answer", kind: KindForward, lastAnswer: 20 * s, transit: 6 * s, err: ErrBroken},
		{name: "an order on a slow link", kind: KindChange, transit: 3 * s / 2, runs: 1},
		{name: "an order that was interrupted", kind: KindChange, transit: 2 * s, cancelledAfter: s, err: ErrBroken},
		{name: "news", kind: KindPublish, transit: 6 * s, runs: 1, err: ErrBroken},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tr := newRig(t, true).open("a", nil)
				var runs atomic.Int32
				tr.Handle(c.kind, func(context.Context, string, []byte) ([]byte, error) {
					runs.Add(1)
					return nil, nil
				})
				var there, back atomic.Int64
				near, far := net.Pipe()
				go tr.serveAsks(&namedConn{Conn: slowConn{far, &back}, fence: &tr.fence}, time.Now().Add(-time.Hour))
				l := &link{conn: slowConn{near, &there}, done: make(chan struct{})}
				defer close(l.done)
				if err := tr.openAsks(l); err != nil {
					t.Fatal(err)
				}
				back.Store(int64(c.lastAnswer))
				if _, err := l.asks.ask(t.Context(), kindEcho, nil); err != nil {
					t.Fatal(err)
				}
				back.Store(0)
				there.Store(int64(c.transit))

				ctx, cancel := context.WithTimeout(t.Context(), 5*s)
				defer cancel()
				if c.expiry > 0 {
					ctx = WithExpiry(ctx, time.Now().Add(c.expiry))
				}
				if c.cancelledAfter > 0 {
					time.AfterFunc(c.cancelledAfter, cancel)
				}
				_, err := l.asks.ask(ctx, c.kind, nil)
				<-time.After(time.Minute)
				if !errors.Is(err, c.err) || runs.Load() != c.runs {
					t.Errorf("%d runs and %v, want %d and %v", runs.Load(), err, c.runs, c.err)
				}
			})
		})
	}
}
