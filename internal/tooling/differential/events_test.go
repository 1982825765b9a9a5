//go:build redis

package differential

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"shardkv/internal/tooling/harness"
)

// event is a message on a keyspace channel.
type event struct{ channel, name string }

// eventSource returns the events since its last call. It waits for a number of them.
type eventSource func(atLeast int) []event

// listen subscribes to all events but expired, whose time is open. waiting.dialogue has those.
func listen(t *testing.T, network, addr string) eventSource {
	client, ctx := goredis.NewClient(&goredis.Options{Network: network, Addr: addr, Protocol: 2, ReadTimeout: 30 * time.Second}), t.Context()
	t.Cleanup(func() { client.Close() })
	enable := func(context.Context) error { return client.ConfigSet(ctx, "notify-keyspace-events", "Kg$lshztn").Err() }
	if err := harness.Await(time.Minute, enable); err != nil {
		t.Fatal(err)
	}
	sub := client.PSubscribe(ctx, "__keyspace@*")
	t.Cleanup(func() { sub.Close() })
	if _, err := sub.ReceiveTimeout(ctx, 30*time.Second); err != nil {
		t.Fatal(err)
	}
	return func(atLeast int) (events []event) {
		if err := sub.Ping(ctx); err != nil {
			t.Fatal(err)
		}
		for answered := false; !answered || len(events) < atLeast; {
			received, err := sub.ReceiveTimeout(ctx, 30*time.Second)
			if err != nil {
				t.Logf("after %d of %d events: %v", len(events), atLeast, err)
				break
			}
			if m, ok := received.(*goredis.Message); ok {
				events = append(events, event{m.Channel, m.Payload})
			} else {
				answered = true
			}
		}
		return events
	}
}

// listenAt is listen at a node. If events are missing, it says whether the node has reported a gap.
func listenAt(t *testing.T, n *harness.Node) eventSource {
	const metric = "shardkv_change_stream_gaps_total"
	source := listen(t, "tcp", n.Client)
	before, _ := n.Metric(t.Context(), metric)
	return func(atLeast int) []event {
		events := source(atLeast)
		if len(events) < atLeast {
			if gaps, _ := n.Metric(t.Context(), metric); gaps > before {
				t.Fatal("the change stream had a gap")
			}
		}
		return events
	}
}

// compareEvents describes a key whose events differ. The order between keys does not count.
func compareEvents(ours, theirs eventSource) string {
	wanted := theirs(0) // Redis has sent them before it answers the PING
	got := ours(len(wanted))
	gots, wants := byChannel(got), byChannel(wanted)
	for _, e := range slices.Concat(wanted, got) {
		if !slices.Equal(gots[e.channel], wants[e.channel]) {
			return fmt.Sprintf("events on %.80q\n%s", e.channel, difference(strings.Join(gots[e.channel], " "), strings.Join(wants[e.channel], " ")))
		}
	}
	return ""
}

func byChannel(events []event) map[string][]string {
	names := map[string][]string{}
	for _, e := range events {
		names[e.channel] = append(names[e.channel], e.name)
	}
	return names
}
