package router

// Replies of the router itself. The code of each says whether the command can
// have been executed; docs/guarantees.md has the table.
const (
	textCrossSlot = "CROSSSLOT Keys in request don't hash to the same slot"
	textMerged    = "ERR reply exceeds maximum allowed size"
)
