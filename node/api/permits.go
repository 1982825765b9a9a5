package api

import (
	"net/http"
	"net/url"

	"shardkv/internal/adminapi"
)

func handlePermits(mux *http.ServeMux, c Cluster) {
	mux.Handle("/v1/node/ok-to-stop", route{http.MethodPost, nil, orderBudget, func(r *http.Request, _ url.Values) (any, error) {
		var body adminapi.StopRequest
		if err := readBody(r.Body, &body); err != nil {
			return nil, err
		}
		if body.Node == "" || len(body.Node) > maxNodeName {
			return nil, Invalid("a node name of %d bytes: give the name of the node to stop, as `shardkv members` lists it", len(body.Node))
		}
		return c.OKToStop(r.Context(), body.Node)
	}})
}
