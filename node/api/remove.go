package api

import (
	"net/http"
	"net/url"
)

// RemoveRequest is the body of a request to remove a node.
type RemoveRequest struct {
	Node string `json:"node"`
}

// Removed is the answer to it.
type Removed struct {
	Node     string   `json:"node"`
	Warnings []string `json:"warnings,omitempty"`
}

func handleRemove(mux *http.ServeMux, c Cluster) {
	mux.Handle("/v1/node/remove", route{http.MethodPost, nil, LeaveBudget, func(r *http.Request, _ url.Values) (any, error) {
		var body RemoveRequest
		if err := readBody(r.Body, &body); err != nil {
			return nil, err
		}
		if body.Node == "" {
			return nil, Invalid("node is missing: give the name of the node to remove")
		}
		left, err := c.RemoveNode(r.Context(), body.Node)
		return Removed{body.Node, thinned(left, "")}, err
	}})
}
