package transport

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestIdleConnectionsClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, true)
		a, b := r.open("a", nil), r.open("b", nil)
		expect := func(want int) {
			t.Helper()
			b.fence.mu.Lock()
			defer b.fence.mu.Unlock()
			if got := len(b.fence.conns); got != want {
				t.Errorf("%d connections, want %d", got, want)
			}
		}
		slow := func(context.Context, string, []byte) ([]byte, error) {
			<-time.After(3 * idleAfter)
			return nil, nil
		}
		b.Handle(kindUnknown, slow)
		b.HandleBulk(kindUnknown, func(ctx context.Context, from string, req []byte, _ func([]byte) error) error {
			_, err := slow(ctx, from, req)
			return err
		})
		for range 2 { // The second round dials again.
			ctx := within(t, 10*idleAfter)
			_, askErr := a.Ask(ctx, "b", kindUnknown, nil)
			_, callErr := a.Call(ctx, "b", kindUnknown, nil)
			if err := errors.Join(askErr, callErr, a.Bulk(ctx, "b", kindUnknown, nil, nil)); err != nil {
				t.Errorf("an open call lost its connection: %v", err)
			}
			for range 5 {
				if _, err := a.Ask(t.Context(), "b", kindEcho, nil); err != nil {
					t.Error(err)
				}
				<-time.After(idleAfter - time.Second)
			}
			expect(1)
			<-time.After(2 * idleAfter)
			expect(0)
		}
	})
}
