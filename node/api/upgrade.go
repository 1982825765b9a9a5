package api

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/url"
	"time"
)

// FinalizeBudget bounds the answer to a request to finalize an upgrade.
const FinalizeBudget = 20 * time.Second

// Upgrader moves a cluster to the next cluster version.
type Upgrader interface {
	Status(ctx context.Context) UpgradeStatus
	Finalize(ctx context.Context, without []string) (Finalized, error)
}

// UpgradeStatus says how far an upgrade is.
type UpgradeStatus struct {
	Version int             `json:"version"` // of the cluster
	Latest  int             `json:"latest"`  // the highest that the answering node supports
	Members []UpgradeMember `json:"members"` // ascending by name

	NotJoined bool `json:"not_joined,omitempty"` // the answering node does not know its cluster's version, so Version is only its own
}

// UpgradeMember is one node and the release that it runs, or ran when it was last heard.
type UpgradeMember struct {
	Node     string `json:"node"`
	ID       string `json:"id"`
	Alive    bool   `json:"alive"`
	Release  string `json:"release"`  // "" = unknown
	Supports int    `json:"supports"` // its highest cluster version; 0 = unknown
	Ready    bool   `json:"ready"`    // it has just confirmed that it supports Latest
}

// FinalizeRequest is the optional body of a request to finalize.
type FinalizeRequest struct {
	Without []string `json:"without,omitempty"` // names of members that are gone for good
}

// Finalized is the answer to it.
type Finalized struct {
	Version  int      `json:"version"`
	Previous int      `json:"previous"`
	Warnings []string `json:"warnings,omitempty"`
}

// handleUpgrade adds the routes of u, which may be nil.
func handleUpgrade(mux *http.ServeMux, u Upgrader) {
	if u == nil {
		return
	}
	status := func(r *http.Request, _ url.Values) (any, error) { return u.Status(r.Context()), nil }
	finalize := func(r *http.Request, _ url.Values) (any, error) {
		var body FinalizeRequest
		in := bufio.NewReader(r.Body)
		if _, err := in.Peek(1); err != io.EOF {
			if err := readBody(in, &body); err != nil {
				return nil, err
			}
		}
		return u.Finalize(r.Context(), body.Without)
	}
	mux.Handle("/v1/upgrade", route{http.MethodGet, nil, 2 * StatusBudget, status})
	mux.Handle("/v1/upgrade/finalize", route{http.MethodPost, nil, FinalizeBudget, finalize})
}
