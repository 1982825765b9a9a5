//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

func TestPubSubWhileNodesStallAndRestart(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c, g := threeAndGateway(t)
	publisher, victim := dialRaw(t, g), c.Nodes[2]
	var subscribers []rawConn
	for _, n := range c.Nodes[:3] {
		subscribers = append(subscribers, dialRaw(t, n).send("SUBSCRIBE c").expect("*3 $9 subscribe $1 c :1"))
	}
	publish := func(to []rawConn) {
		t.Helper()
		for i := 1000; i < 2000; i++ {
			publisher.send(fmt.Sprint("PUBLISH c ", i))
		}
		for _, s := range to {
			for i := 1000; i < 2000; i++ {
				s.expect(fmt.Sprint("*3 $7 message $1 c $4 ", i))
			}
		}
	}
	awaitReplyWith(t, g, "[c 3]", "PUBSUB", "NUMSUB", "c")
	publish(subscribers)
	must(t, victim.Pause())
	publish(subscribers[:2])
	must(t, victim.Kill())
	publish(subscribers[:2])
	awaitReplyWith(t, g, "[c 2]", "PUBSUB", "NUMSUB", "c")

	must(t, victim.Start())
	awaitReplyWith(t, victim, "0", "EXISTS", "k")
	back := dialRaw(t, victim).send("SUBSCRIBE d").expect("*3 $9 subscribe $1 d :1")
	publisher.send("PUBLISH d x")
	back.expect("*3 $7 message $1 d $1 x")
}

// The publisher holds leases that say "no subscriber" when each subscription is made.
func TestPublishLeavesOutNodesWithoutSubscribers(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := three(t, 1)
	a, b := c.Nodes[0], c.Nodes[1]
	publisher := dialRaw(t, a)
	dialRaw(t, b).send("SUBSCRIBE probe").expect("*3 $9 subscribe $5 probe :1")
	awaitLease := func() {
		t.Helper()
		must(t, harness.Await(leaderBound, func(context.Context) error {
			awaitReplyWith(t, a, "1", "PUBLISH", "probe", "x") // Nobody waits for a lagging node either.
			must(t, b.Pause())
			began := time.Now()
			publisher.send("PUBLISH nobody x").expect(":0")
			took := time.Since(began)
			must(t, b.Resume())
			if took >= 250*time.Millisecond {
				return errors.New("PUBLISH waits for a node without a subscriber")
			}
			return nil
		}))
	}
	for i, subscribe := range []string{"SUBSCRIBE c0", "PSUBSCRIBE *1", "SUBSCRIBE c2"} {
		awaitLease()
		if i == 2 { // The new process knows nothing of that lease.
			must(t, b.Kill())
			must(t, b.Start())
			awaitReplyWith(t, b, "0", "EXISTS", "k")
		}
		verb, name, _ := strings.Cut(strings.ToLower(subscribe), " ")
		s := dialRaw(t, b).send(subscribe).expect(fmt.Sprintf("*3 $%d %s $2 %s :1", len(verb), verb, name))
		publisher.send(fmt.Sprintf("PUBLISH c%d x", i)).expect(":1")
		if i == 1 {
			s.expect("*4 $8 pmessage $2 *1 $2 c1 $1 x")
		} else {
			s.expect(fmt.Sprintf("*3 $7 message $2 c%d $1 x", i))
		}
	}

	// A publisher that has just started reaches the subscribers with its first message.
	s := dialRaw(t, b).send("SUBSCRIBE d").expect("*3 $9 subscribe $1 d :1")
	must(t, a.Kill())
	must(t, a.Start())
	awaitReplyWith(t, a, "PONG", "PING")
	dialRaw(t, a).send("PUBLISH d x").expect(":1")
	s.expect("*3 $7 message $1 d $1 x")
}
