package feed

// Report is what a group's leader knows of the feeds. It covers the shards that the group serves.
type Report struct {
	Num    uint64 // the lowest of their lists
	Shards []int
	Feeds  []Figures
}

// Figures describe a feed in one group.
type Figures struct {
	ID       uint64
	Starting []int // the shards whose start has not reached the stream
	Backlog  int64 // bytes in the outboxes
	Lag      int64 // age of their oldest record, ms

	// Entries counts all that the stream has got, and Resets those of them that are resets.
	// Only the group that serves the stream has these.
	Entries, Resets int64

	Error string // why the relay's last attempt failed; empty once one has succeeded
}
