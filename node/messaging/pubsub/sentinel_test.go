package pubsub

import (
	"slices"
	"testing"
	"testing/synctest"

	"shardkv/internal/tooling/calltest"
	"shardkv/internal/version"
)

func TestPeersCannotRelaySentinelEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(calltest.Network)
		a, b := start(t, net, "a", "b"), start(t, net, "b", "a")
		s := subscriber(t, b)
		s.Subscribe(Pattern, "*")
		event := Message{Channel: []byte("+switch-master"), Payload: []byte("9")}
		if got := a.Publish(numbered(1), event, numbered(2)); !slices.Equal(got, []int{1, 0, 1}) {
			t.Errorf("receivers: %v", got)
		}
		b.PublishHere(event)
		if got := received(s); !slices.Equal(got, []int{1, 2, 9}) {
			t.Errorf("received %v", got)
		}
	})
}

func TestPeersCannotRelaySentinelEventsInParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net := new(calltest.Network)
		a := startOn(t, port{Port: net.Port("a"), version: version.V4}, "b")
		b := startOn(t, port{Port: net.Port("b"), version: version.V4}, "a")
		subscriber(t, b).Subscribe(Pattern, "*")
		plain := sized(largePayload + 1)
		event := Message{Channel: []byte("+switch-master"), Payload: plain.Payload}
		if got := a.Publish(event, plain); !slices.Equal(got, []int{0, 1}) {
			t.Errorf("receivers: %v", got)
		}
	})
}
