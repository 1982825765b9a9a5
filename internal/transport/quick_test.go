package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const kindQuick Kind = 200

func echoed(_ context.Context, _ string, req []byte) ([]byte, error) { return req, nil }

// If this fails, the answers of quick and other handlers are mixed up or lost.
func TestQuickAsksAmongOthers(t *testing.T) {
	both(t, func(t *testing.T, r *rig) {
		a, b := r.open("a", nil), r.open("b", nil)
		a.HandleQuick(kindQuick, echoed)
		b.HandleQuick(kindQuick, echoed)
		b.Handle(kindQuick+1, echoed)
		ctx := within(t, time.Minute)
		for round := range 300 { // each begins with an idle stream
			var all sync.WaitGroup
			for i := range 1 + round%4 {
				all.Go(func() {
					req := bytes.Repeat(fmt.Append(nil, round, i), 1+round*i%7*1000)
					if got, err := a.Ask(ctx, "b", kindQuick+Kind(i%2), req); err != nil || !bytes.Equal(got, req) {
						t.Errorf("round %d, ask %d: %d of %d bytes, %v", round, i, len(got), len(req), err)
					}
				})
			}
			all.Wait()
		}
	})
}

// If this fails, a read waits beyond its time for a peer that has stopped, and whose
// connection has filled up.
func TestQuickAskNeverWaitsForTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		room, resumed := 2, make(chan struct{})
		a := newAsker(func([]byte) error {
			if room--; room < 0 {
				<-resumed
			}
			return nil
		})
		go a.out.run(resumed)
		defer close(resumed)
		for i := range 5 {
			start := time.Now()
			_, err := a.ask(within(t, time.Second), kindQuick, nil)
			if took := time.Since(start); !errors.Is(err, ErrBroken) || took != time.Second {
				t.Errorf("ask %d: %v after %v", i, err, took)
			}
		}
	})
}

// If this fails, a stream whose write has failed is used on.
func TestQuickAskThatCannotBeWrittenEndsTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reset := errors.New("reset")
		a := newAsker(func([]byte) error { return reset })
		go func() { a.fail(a.out.run(nil)) }()
		if _, err := a.ask(t.Context(), kindQuick, nil); !errors.Is(err, ErrBroken) || !errors.Is(err, reset) {
			t.Errorf("written in vain: %v", err)
		}
		if _, err := a.ask(t.Context(), kindQuick, nil); !errors.Is(err, ErrNotSent) {
			t.Errorf("after that: %v", err)
		}
	})
}
