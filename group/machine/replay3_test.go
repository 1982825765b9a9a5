package machine_test

import (
	"testing"

	"shardkv/internal/version"
)

// Replicas of release 0.3.0 apply the same log, and a restart replays what that release
// logged. The expected sums are what it computes: never change them. With -v the test
// prints the replies.
func TestVersion3IsUnchanged(t *testing.T) { replayLogs(t, version.V3) }
