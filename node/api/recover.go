package api

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"shardkv/internal/adminapi"
	"shardkv/node/access/rights"
)

// RecoverBudget bounds the answer to a request to recover or abandon.
const RecoverBudget = time.Minute

// Recoverer deals with Raft groups that have lost their majority for good.
type Recoverer interface {
	Recover(ctx context.Context, r RecoverRequest) (Recovered, error) // group 0 is the ctrler
	Abandon(ctx context.Context, r RecoverRequest) (Recovered, error)
}

// RecoverRequest is the body of a request to recover or abandon.
type RecoverRequest struct {
	GID            uint32   `json:"gid,omitempty"`
	From           string   `json:"from,omitempty"` // the node of the surviving replica
	Lost           []uint32 `json:"lost,omitempty"` // for the ctrler: groups that need not answer
	AcceptDataLoss bool     `json:"accept_data_loss"`
}

// Recovered is the answer. Without AcceptDataLoss it is a plan, and nothing has changed.
type Recovered struct {
	GID       uint32   `json:"gid"`
	From      string   `json:"from,omitempty"`
	Done      bool     `json:"done"`
	MayLose   []string `json:"may_lose"`        // one line each
	Stopped   []string `json:"must_be_stopped"` // the nodes of the lost replicas, as far as known
	ConfigNum uint64   `json:"config_num,omitempty"`
	Warnings  []string `json:"warnings,omitempty"`
}

// handleRecover adds the routes of rec, which may be nil.
func handleRecover(mux *http.ServeMux, rec Recoverer) {
	if rec == nil {
		return
	}
	handle := func(path, want string, valid func(RecoverRequest) bool, do func(context.Context, RecoverRequest) (Recovered, error)) {
		mux.Handle(path, route{http.MethodPost, nil, RecoverBudget, func(r *http.Request, _ url.Values) (any, error) {
			var body RecoverRequest
			if err := readBody(r.Body, &body); err != nil {
				return nil, err
			}
			if !valid(body) {
				return nil, Invalid("want a body such as %s; groups start at 1", want)
			}
			done, err := do(r.Context(), body)
			if !rights.SeesAllNames(userOf(r.Context())) {
				for i, line := range done.MayLose {
					done.MayLose[i], _, _ = strings.Cut(line, adminapi.KeysClause)
				}
			}
			return done, err
		}})
	}
	handle("/v1/groups/recover", `{"gid": 1, "from": "NODE"}`,
		func(r RecoverRequest) bool { return r.GID > 0 && r.From != "" && len(r.Lost) == 0 }, rec.Recover)
	handle("/v1/groups/abandon", `{"gid": 1}`,
		func(r RecoverRequest) bool { return r.GID > 0 && r.From == "" && len(r.Lost) == 0 }, rec.Abandon)
	handle("/v1/ctrler/recover", `{"from": "NODE", "lost": [1]}`,
		func(r RecoverRequest) bool { return r.GID == 0 && r.From != "" && !slices.Contains(r.Lost, 0) }, rec.Recover)
}
