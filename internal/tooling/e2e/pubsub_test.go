//go:build e2e

package e2e

import (
	"fmt"
	"testing"
)

func TestPubSubWhileNodesStallAndRestart(t *testing.T) {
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
