package api

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"time"

	"shardkv/internal/backup"
	"shardkv/node/access/acl"
)

// BackupBudget bounds one request of a backup or a restore, with its transfer.
const BackupBudget = time.Minute

// Backups answers the routes that package backup lists.
type Backups interface {
	Cut(context.Context, backup.CutRequest) (backup.Cut, error)
	Renew(context.Context, backup.Cut) (struct{}, error)
	Release(context.Context, backup.Cut) (struct{}, error)
	Page(context.Context, backup.PageRequest) ([]byte, error)
	Marker(context.Context, backup.MarkerRequest) (backup.Marker, error)
	Load(ctx context.Context, records []byte) (struct{}, error)
	// RestoreKeys reads the body itself, once it has the memory for it.
	RestoreKeys(ctx context.Context, body io.Reader, size int64) (backup.KeysAnswer, error)
	RestoreSettings(context.Context, *acl.User, backup.SettingsRequest) (backup.SettingsAnswer, error)
	RestoreFunctions(context.Context, backup.FunctionsRequest) (backup.FunctionsAnswer, error)
	Role(context.Context, backup.RoleRequest) (backup.Site, error)
	Apply(ctx context.Context, body []byte) (struct{}, error)
	UsersMayBeOld() bool
}

// unlogged has the admin routes that only continue a logged action, many times over.
var unlogged = map[string]bool{backup.PathPage: true, backup.PathRenew: true, backup.PathLoad: true, backup.PathRole: true, backup.PathApply: true}

// handleBackups adds the routes of b, which may be nil.
func handleBackups(mux *http.ServeMux, b Backups) {
	if b == nil {
		return
	}
	mux.Handle(backup.PathCut, cutRoute(b))
	mux.Handle(backup.PathRenew, bulkRoute(b.Renew))
	mux.Handle(backup.PathRelease, bulkRoute(b.Release))
	mux.Handle(backup.PathPage, bulkRoute(b.Page))
	mux.Handle(backup.PathMarker, bulkRoute(b.Marker))
	mux.Handle(backup.PathLoad, bulkRoute(b.Load))
	mux.Handle(backup.PathRole, roleRoute(b))
	mux.Handle(backup.PathApply, bulkRoute(b.Apply))
	mux.Handle(backup.PathKeys, keysRoute(b))
	mux.Handle(backup.PathSettings, settingsRoute(b))
	mux.Handle(backup.PathFunctions, bulkRoute(b.RestoreFunctions))
}

// bulkRoute serves large bodies. A []byte travels as it is, anything else as JSON.
func bulkRoute[In, Out any](answer func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), BackupBudget)
		defer cancel()
		var in In
		var out Out
		err := readBulk(w, r, &in)
		if err == nil {
			out, err = answer(ctx, in)
		}
		switch data, raw := any(out).([]byte); {
		case err != nil:
			fail(w, err)
		case raw:
			w.Header().Set("Content-Type", "application/octet-stream")
			w.Header().Set("Content-Length", strconv.Itoa(len(data)))
			_, _ = w.Write(data) // the client notices a short body
		default:
			send(w, http.StatusOK, out)
		}
	}
}

// beginBulk checks the method, and allows time for a large transfer.
func beginBulk(w http.ResponseWriter, r *http.Request, budget time.Duration) error {
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", http.MethodPost)
		return &Error{http.StatusMethodNotAllowed, "want POST for " + r.URL.Path}
	}
	conn := http.NewResponseController(w) // a recorder in a test has no deadlines
	_ = conn.SetReadDeadline(time.Now().Add(budget))
	_ = conn.SetWriteDeadline(time.Now().Add(budget + writeTimeout))
	return nil
}

func readBulk(w http.ResponseWriter, r *http.Request, in any) error {
	if err := beginBulk(w, r, BackupBudget); err != nil {
		return err
	}
	body := bytes.NewBuffer(make([]byte, 0, min(r.ContentLength, backup.MaxPage)+bytes.MinRead))
	_, err := body.ReadFrom(http.MaxBytesReader(w, r.Body, backup.MaxPage))
	if data, raw := in.(*[]byte); raw {
		*data = body.Bytes()
	} else if err == nil {
		err = json.Unmarshal(body.Bytes(), in)
	}
	if err != nil {
		return Invalid("malformed request: %v", err)
	}
	return nil
}
