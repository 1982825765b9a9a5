package notify

import (
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/node/messaging/pubsub"
)

func TestFlags(t *testing.T) {
	for text, want := range map[string]string{"": "", "Ex": "xE", "KEA": "AKE", "g$lshzxetdnK": "AnK", "ggl": "gl"} {
		if f, err := ParseFlags(text); err != nil || f.String() != want {
			t.Errorf("%q: %q, %v; want %q", text, f, err, want)
		}
	}
	for _, text := range []string{"KEm", "k", "K E", "\xff"} {
		if _, err := ParseFlags(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

// If this fails, a node fetches events that nobody hears, or leaves out some that a subscriber wants.
func TestRoutes(t *testing.T) {
	names := newChannelNames()
	for _, c := range []struct {
		kind               pubsub.Kind
		name, flags, wants string
	}{
		{pubsub.Channel, "news", "KEA", ""},
		{pubsub.Channel, "*", "KEA", ""},
		{pubsub.Pattern, "news*", "KEA", ""},
		{pubsub.ShardChannel, "__keyspace@0__:k", "KEA", ""},
		{pubsub.Channel, "__keyevent@15__:expired", "KEA", "expired:E"},
		{pubsub.Channel, "__keyevent@0__:expired", "KA", ""},
		{pubsub.Channel, "__keyspace@0__:k", "KEx", "expired:K"},
		{pubsub.Pattern, "__keyevent@*__:?pop", "KEA", "lpop:E rpop:E spop:E"},
		{pubsub.Pattern, "*", "KEx", "expired:KE"},
		{pubsub.Pattern, "*", "A", ""},
		{pubsub.Pattern, `\__key[se]*`, "KEn", "new:KE"},
	} {
		var a audience
		flags, _ := ParseFlags(c.flags)
		a.count(names, c.kind, c.name, 1)
		var wants []string
		for e, kinds := range a.routes(flags) {
			if kinds != 0 {
				wants = append(wants, kv.Event(e).String()+":"+kinds.String())
			}
		}
		if got := strings.Join(wants, " "); got != c.wants {
			t.Errorf("%s with %s: %q, want %q", c.name, c.flags, got, c.wants)
		}
		if a.count(names, c.kind, c.name, -1); a != (audience{}) {
			t.Errorf("%s is still counted", c.name)
		}
	}
}
