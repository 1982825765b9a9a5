package sentinel

import (
	"fmt"
	"net"
	"time"
)

// remindAfter is the time from a switch to its last event.
const remindAfter = 2 * time.Second

// events publishes what a node knows of the master, in Sentinel's format. Service.mu guards it.
type events struct {
	names   []string
	publish func(channel, payload string)

	down     bool // +sdown is the last word on the master
	former   Node
	remindAt time.Time // zero if no reminder is due
}

// setDown publishes +sdown or -sdown if the master's state has changed.
func (e *events) setDown(master Node, down bool) {
	if down == e.down {
		return
	}
	e.down = down
	channel := "-sdown"
	if down {
		channel = "+sdown"
	}
	for _, name := range e.names {
		e.publish(channel, fmt.Sprintf("master %s %s", name, hostAndPort(master)))
	}
}

// switched publishes a whole failover at once. node-redis ignores +switch-master and asks
// again on +sdown and +odown, so those must not come before the successor is known.
func (e *events) switched(from, to Node) {
	e.setDown(from, true)
	for _, name := range e.names {
		e.publish("+odown", fmt.Sprintf("master %s %s #quorum 1/1", name, hostAndPort(from)))
		e.publish("+switch-master", fmt.Sprintf("%s %s %s", name, hostAndPort(from), hostAndPort(to)))
	}
	e.down = false
	e.former = from
	e.remindAt = time.Now().Add(remindAfter)
}

// remind reports the former master as a replica that is down, as Sentinel does after a failover.
// This reaches a client that asked just before the switch and subscribed just after it.
func (e *events) remind(master Node) {
	if e.remindAt.IsZero() || time.Now().Before(e.remindAt) {
		return
	}
	e.remindAt = time.Time{}
	for _, name := range e.names {
		e.publish("+sdown", fmt.Sprintf("slave %s %s @ %s %s", e.former.Addr, hostAndPort(e.former), name, hostAndPort(master)))
	}
}

func hostAndPort(n Node) string {
	host, port, _ := net.SplitHostPort(n.Addr)
	return host + " " + port
}
