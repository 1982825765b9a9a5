package rpc

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"shardkv/internal/shard"
	"shardkv/internal/wire"
)

// A probe must not fail because the caller that was to send its batch gave up.
func TestTermsOutliveWhoSendsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := ServeTerms(func(shard.GID, string) (uint64, error) { return 7, nil })
		b := TermBatcher{Call: func(ctx context.Context, _ string, req []byte) (*wire.Reader, error) {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			return Body(Serve(ctx, "a", req, h, nil), nil)
		}}
		call, _ := b.join("b", probe{2, "b.00000001"})
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() {
			if term, err := b.Term(t.Context(), 1, "b.00000001"); term != 7 || err != nil {
				t.Errorf("term %d, %v", term, err)
			}
		})
		if synctest.Wait(); len(call.ask) != 2 {
			t.Errorf("%d probes in the call", len(call.ask))
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		b.send(ctx, "b", call)
	})
}
