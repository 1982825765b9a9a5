package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/backup/archive"
)

// The same command with --at 10m would go on with a later point, which may hold the mistake.
func TestInterruptedRestoreNamesItsPoint(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	partial := archive.PartialError{Err: ctx.Err(), Time: time.Date(2026, 3, 1, 14, 3, 0, 250e6, time.UTC)}
	got := explainInterrupt(ctx, "restored", partial).Error()
	const want = "interrupted; the restore is incomplete: run the command again with --at 2026-03-01T14:03:00.250Z to go on"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWhichFailuresLeaveKeysInDoubt(t *testing.T) {
	const lost = 0
	for status, want := range map[int]bool{lost: true, http.StatusGatewayTimeout: true, http.StatusServiceUnavailable: false} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if status == lost {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(status)
			fmt.Fprint(w, `{"error":"no leader"}`)
		}))
		cl := clientOf(s)
		err := cl.postBackup(t.Context(), backup.PathKeys, []byte{}, new(backup.KeysAnswer))
		s.Close()
		if got, ok := errors.AsType[archive.Transient](err); !ok || got.InDoubt != want {
			t.Errorf("status %d: %#v", status, err)
		}
	}
}
