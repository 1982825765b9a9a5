package api

import (
	"net/http"
	"net/url"
	"time"

	"shardkv/internal/adminapi"
)

const (
	cancelBudget = 12 * time.Second // allows for groups that are asked in vain, several times
	orderBudget  = 5 * time.Second  // allows for measuring the shards, or for an election
	maxNodeName  = 63
)

func handlePlacement(mux *http.ServeMux, c Cluster) {
	mux.Handle("/v1/migrations/cancel", route{http.MethodPost, nil, cancelBudget, func(r *http.Request, _ url.Values) (any, error) {
		if err := readNothing(r.Body); err != nil {
			return nil, err
		}
		done, err := c.CancelMoves(r.Context())
		done.Moves = list(done.Moves)
		return done, err
	}})
	mux.Handle("/v1/node/drain", route{http.MethodPost, nil, orderBudget, func(r *http.Request, _ url.Values) (any, error) {
		var body adminapi.DrainRequest
		if err := readBody(r.Body, &body); err != nil {
			return nil, err
		}
		if body.Node == "" || len(body.Node) > maxNodeName {
			return nil, Invalid("a node name of %d bytes: give the name of the node to drain, as `shardkv members` lists it", len(body.Node))
		}
		done, err := c.Drain(r.Context(), body)
		done.Plan = list(done.Plan)
		return done, err
	}})
	for verb, paused := range map[string]bool{"pause": true, "resume": false} {
		mux.Handle("/v1/rebalance/"+verb, route{http.MethodPost, nil, orderBudget, func(r *http.Request, _ url.Values) (any, error) {
			if err := readNothing(r.Body); err != nil {
				return nil, err
			}
			return adminapi.Rebalance{Paused: paused}, c.Rebalance(r.Context(), paused)
		}})
	}
}
