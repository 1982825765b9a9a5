package users

import (
	"testing"

	"shardkv/internal/settings"
	"shardkv/internal/tooling/formattest"
)

// If the hash of a name changes, a restore brings back the users that an earlier release has deleted.
func TestVersion8RecordOfDeletionsIsUnchanged(t *testing.T) {
	swap := recordDeletions(settings.Users{Records: map[string]string{"d": "earlier"}}, []string{"app", "other"})
	formattest.Bytes(t, []byte(swap.Key+" "+swap.New), "d earlier oXLO3K5HR0s 2SmKENGwc1g")
}
