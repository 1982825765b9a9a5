package standby

// Status is what `status` shows of a closed cluster.
type Status struct {
	Point      string  `json:"point"`              // the time of its last whole point, in RFC 3339; "" if it has none
	LagSeconds float64 `json:"lag_seconds"`        // the age of that point
	Problem    string  `json:"problem,omitempty"`  // why it cannot go on; also among the problems
	Progress   string  `json:"progress,omitempty"` // of the points that it is loading
	// Unconfirmed says that it is a primary that waits for `backup follow`, after it was down as a whole.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}
