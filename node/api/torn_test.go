package api

import (
	"slices"
	"testing"

	"shardkv/internal/adminapi"
	"shardkv/node/access/acl"
)

func TestUsersSeeOnlyTheirTornKeys(t *testing.T) {
	u := &acl.User{Access: acl.Read, Keys: acl.KeysMatching("a*"), Commands: acl.Denying("select")}
	got := shownKeys(u, []adminapi.TornKey{{Key: "a\xff"}, {Key: "b"}, {Key: "a", DB: 6}})
	if !slices.Equal(got, []adminapi.TornKey{{Key: "a\xff", KeyBase64: "Yf8="}}) {
		t.Errorf("the user sees %+v", got)
	}
}
