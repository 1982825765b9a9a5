package standby

// What an operator must do about the roles in which no points are applied.
const (
	TextDeposed = "another cluster has taken over the destination, and this one may have writes that no point has: " +
		"save them with `shardkv backup create` if you need them, then run `shardkv standby demote --discard`"
	TextPromoting = "a promotion is under way: if it was interrupted, run `shardkv standby promote` again, or give it up with `shardkv standby demote`"
	textDemoting  = "a demotion is under way, which needs `shardkv backup follow`: if it was interrupted, run `shardkv standby demote` again, " +
		"or give it up with `shardkv standby promote DEST`"
)

// Unfinished says why a cluster that is closed is no standby, or returns "".
func (all Shards) Unfinished() string {
	switch {
	case all.Role() == Deposed:
		return TextDeposed
	case all.Role() == Promoting:
		return TextPromoting
	case all.has(Demoted):
		return textDemoting
	}
	return ""
}

// Status is what `status` shows of a closed cluster.
type Status struct {
	Point      string  `json:"point"`              // the time of its last whole point, in RFC 3339; "" if it has none
	LagSeconds float64 `json:"lag_seconds"`        // the age of that point
	Problem    string  `json:"problem,omitempty"`  // why it cannot go on; also among the problems
	Progress   string  `json:"progress,omitempty"` // of the points that it is loading
	// Unconfirmed says that it is a primary that waits for `backup follow`, after it was down as a whole.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}
