package acl

import "testing"

func TestCheckPublish(t *testing.T) {
	admin, app := User{Access: Admin}, User{Access: Write, Keys: []string{"app:*"}}
	for _, c := range []struct {
		channel, payload string
		admin, app       error
	}{
		{"+switch-master", "", errSentinelChannel, errSentinelChannel},
		{"switch-master", "", errSentinelChannel, errSentinelChannel},
		{"-odown", "", errSentinelChannel, errSentinelChannel},
		{"__sentinel__:hello", "", errSentinelChannel, errSentinelChannel},
		{"", "", nil, nil},
		{"+15550100", "", nil, nil},
		{"-news", "", nil, nil},
		{"+switch-master:app", "", nil, nil},
		{"__keyboard", "", nil, nil},
		{"__keyspace@15__:app:1", "del", nil, nil},
		{"__keyspace@0__:other", "app:1", nil, errEventChannel},
		{"__keyspace@0__:other__:app:1", "del", nil, errEventChannel},
		{"__keyspace@0:other:__:app:1", "del", nil, errEventChannel},
		{"__keyevent@0__:expired", "app:1", nil, nil},
		{"__keyevent@0__:app:1", "other", nil, errEventChannel},
		{"__keyevent@0:expired", "other", nil, errEventChannel},
		{"__key__:expired", "other", nil, errEventChannel},
		{"__redis__:invalidate", "app:1", nil, nil},
		{"__redis__:invalidate", "other", nil, errEventChannel},
	} {
		for user, want := range map[*User]error{&admin: c.admin, &app: c.app} {
			if got := user.CheckPublish([]byte(c.channel), []byte(c.payload)); got != want {
				t.Errorf("%q %q with %v access: got %v, want %v", c.channel, c.payload, user.Access, got, want)
			}
		}
	}
}
