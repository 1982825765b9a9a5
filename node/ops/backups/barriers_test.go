package backups

import (
	"context"
	"errors"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/tooling/peertest"
	"shardkv/node/peers/peercall"
)

func TestHealthyGroupDoesNotWaitForASlowOne(t *testing.T) {
	peertest.Run(t, func(t *testing.T, c *peertest.Cluster) {
		s := Service{calls: peercall.WithLoopback("self", c.Nodes["04"].Net)}
		var raised time.Time
		var held time.Duration
		controlCall.Handle(s.calls, func(_ context.Context, _ string, req request) (backup.State, error) {
			switch {
			case req.Pin.GID == 2:
				<-time.After(300 * time.Millisecond)
			case req.Op == raise:
				raised = time.Now()
			default:
				held = time.Since(raised)
			}
			return backup.State{}, nil
		})
		for attempt := range uint64(3) {
			held = time.Hour
			_, err := s.barriers(t.Context(), raise, attempt+1, []backup.Source{{GID: 1, Node: "self"}, {GID: 2, Node: "self"}})
			late, _ := errors.AsType[lateError](err)
			if held > 15*time.Millisecond || attempt == 0 && late.gid != 2 || attempt > 0 && err != nil {
				t.Errorf("attempt %d holds the healthy group for %v: %v", attempt, held, err)
			}
		}
	})
}
