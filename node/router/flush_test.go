package router

import (
	"context"
	"testing"
	"testing/synctest"
)

func TestFailedFlushStopsThePipeline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := open(t, newFake(), allowStale)
		defer end(t, r)
		c := r.Conn()
		do(t, c, "SET k v")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := c.Flush(ctx, 0, false); err == nil || c.PipelineErr() == nil {
			t.Errorf("flush: %v; pipeline: %v", err, c.PipelineErr())
		}
	})
}
