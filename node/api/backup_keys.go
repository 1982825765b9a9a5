package api

import (
	"context"
	"io"
	"net/http"
	"time"

	"shardkv/internal/backup"
)

func keysRoute(k Backups) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		budget := BackupBudget + time.Duration(backup.KeysExtraSeconds(r.ContentLength))*time.Second
		ctx, cancel := context.WithTimeout(r.Context(), budget)
		defer cancel()
		if err := beginBulk(w, r, budget); err != nil {
			fail(w, err)
			return
		}
		if r.ContentLength < 0 || r.ContentLength > backup.MaxKeysBytes {
			fail(w, Invalid("want a Content-Length of up to %d bytes", backup.MaxKeysBytes))
			return
		}
		answer, err := k.RestoreKeys(ctx, r.Body, r.ContentLength)
		_, _ = io.Copy(io.Discard, r.Body) // a client that is still sending would miss the answer
		if err != nil {
			fail(w, err)
			return
		}
		send(w, http.StatusOK, answer)
	}
}
