// Package adminapi has the JSON of the HTTP routes that show and steer the planner.
// Fields may be added; none is renamed or removed, since scripts rely on them.
package adminapi

// Unknown is the Kind of the only step of a plan that could not be fetched.
const Unknown = "unknown"

// Step is one change that the planner has yet to finish.
type Step struct {
	Kind     string `json:"kind"`           // replica, create, retire, shards, remove or unknown
	GID      uint32 `json:"gid"`            // the group that changes or receives shards; 0 is the ctrler, or none
	From     string `json:"from,omitempty"` // hosts
	To       string `json:"to,omitempty"`
	Action   string `json:"action"`
	Reason   string `json:"reason"`
	WaitsFor string `json:"waits_for"` // why it has not started; "" = it has
}

// DrainRequest is the body of a request to drain a node.
type DrainRequest struct {
	Node   string `json:"node"`
	DryRun bool   `json:"dry_run,omitempty"`
	Cancel bool   `json:"cancel,omitempty"` // end the drain, and keep the node
}

// Drain is the answer to it.
type Drain struct {
	Node string `json:"node"`
	Left bool   `json:"left"` // it has left the cluster already
	Plan []Step `json:"plan"`

	Warnings []string `json:"warnings,omitempty"`
}

// Rebalance is the answer to a request to pause or resume the planner.
type Rebalance struct {
	Paused bool `json:"paused"`
}

// StopRequest is the body of a request for a permit to stop a node.
type StopRequest struct {
	Node string `json:"node"`
}

// Stop is the answer to it.
type Stop struct {
	Node      string `json:"node"`
	OK        bool   `json:"ok"`
	Permit    bool   `json:"permit"`              // the ctrler has stored one; otherwise OK is only a check
	Reason    string `json:"reason,omitempty"`    // why not
	Permanent bool   `json:"permanent,omitempty"` // waiting does not help

	Warnings []string `json:"warnings,omitempty"`
}
