package acl

import "testing"

func TestCheckPublish(t *testing.T) {
	admin, app := User{Access: Admin}, User{Access: Write, Keys: KeysMatching("app:*")}
	for _, c := range []struct {
		channel, payload string
		admin, app       string
	}{
		{"+switch-master", "", textSentinelChannel, textSentinelChannel},
		{"switch-master", "", textSentinelChannel, textSentinelChannel},
		{"-odown", "", textSentinelChannel, textSentinelChannel},
		{"__sentinel__:hello", "", textSentinelChannel, textSentinelChannel},
		{"", "", "", ""},
		{"+15550100", "", "", ""},
		{"-news", "", "", ""},
		{"+switch-master:app", "", "", ""},
		{"__keyboard", "", "", ""},
		{"__keyspace@15__:app:1", "del", "", ""},
		{"__keyspace@0__:other", "app:1", "", textEventChannel},
		{"__keyspace@0__:other__:app:1", "del", "", textEventChannel},
		{"__keyspace@0:other:__:app:1", "del", "", textEventChannel},
		{"__keyevent@0__:expired", "app:1", "", ""},
		{"__keyevent@0__:app:1", "other", "", textEventChannel},
		{"__keyevent@0:expired", "other", "", textEventChannel},
		{"__key__:expired", "other", "", textEventChannel},
		{"__redis__:invalidate", "app:1", "", ""},
		{"__redis__:invalidate", "other", "", textEventChannel},
	} {
		for user, want := range map[*User]string{&admin: c.admin, &app: c.app} {
			got := ""
			if d, denied := user.CheckPublish([]byte(c.channel), []byte(c.payload)).(*Denial); denied {
				got = d.Text
			}
			if got != want {
				t.Errorf("%q %q with %v access: got %v, want %v", c.channel, c.payload, user.Access, got, want)
			}
		}
	}
}
