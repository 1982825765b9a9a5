package wake

import (
	"context"
	"time"
)

// Sleep waits for d or for the end of ctx, and says whether ctx is still alive.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
