package sweep

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/store"
)

// installing is a replica without shards that is receiving a snapshot.
type installing struct{ Replica }

func (installing) View() *machine.View                         { return new(machine.View) }
func (installing) Read(func(*machine.View, *store.View)) error { return store.ErrReplaced }
func (installing) Moved() <-chan struct{}                      { return nil }
func (installing) Check(err error) error                       { return err }

func TestNoWarningDuringSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var log strings.Builder
		s := Sweeper{Replica: installing{}, Log: slog.New(slog.NewTextHandler(&log, nil))}
		s.Run(ctx)
		if log.Len() > 0 {
			t.Error(log.String())
		}
	})
}

func TestChangeStopsAShrink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		moved := make(chan struct{})
		time.AfterFunc(time.Second, func() { close(moved) })
		start := time.Now()
		err := shrinkUntil(t.Context(), moved, func(ctx context.Context) error {
			wake.Sleep(ctx, time.Hour)
			return nil
		})
		if err != nil || time.Since(start) != time.Second {
			t.Errorf("it returns %v after %v", err, time.Since(start))
		}
	})
}
