package sentinel

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// remindAfter is the time from a switch to its last event.
const remindAfter = 2 * time.Second

// events tells each client what a node knows of its master, in Sentinel's format. Service.mu guards it.
type events struct {
	names   []string
	publish func(channel, payload string, to func(client netip.Addr) bool)

	// These are by slot.
	down     [slots]bool // +sdown is the last word on the master
	former   masters
	remindAt [slots]time.Time // zero if no reminder is due
}

// setDown publishes +sdown or -sdown to the clients for whom the master's state has changed.
func (e *events) setDown(current *masters, down bool) {
	changed := slotsWhere(func(slot int) bool { return e.down[slot] != down })
	channel := "-sdown"
	if down {
		channel = "+sdown"
	}
	e.tell(changed, channel, current.describe)
	for _, slot := range changed {
		e.down[slot] = down
	}
}

// switched publishes a whole failover at once, to the clients whose master has changed. node-redis ignores
// +switch-master and asks again on +sdown and +odown, so those must not come before the successor is known.
func (e *events) switched(from, to *masters) {
	moved := slotsWhere(func(slot int) bool { return from[slot].Addr != to[slot].Addr })
	up := slices.DeleteFunc(slices.Clone(moved), func(slot int) bool { return e.down[slot] })
	e.tell(up, "+sdown", from.describe)
	e.tell(moved, "+odown", func(name string, slot int) string { return from.describe(name, slot) + " #quorum 1/1" })
	e.tell(moved, "+switch-master", func(name string, slot int) string {
		return fmt.Sprintf("%s %s %s", name, hostAndPort(from[slot]), hostAndPort(to[slot]))
	})
	for _, slot := range moved {
		e.down[slot] = false
		e.former[slot] = from[slot]
		e.remindAt[slot] = time.Now().Add(remindAfter)
	}
}

// remind reports the former master as a replica that is down, as Sentinel does after a failover.
// This reaches a client that asked just before the switch and subscribed just after it.
func (e *events) remind(current *masters) {
	now := time.Now()
	due := slotsWhere(func(slot int) bool { return !e.remindAt[slot].IsZero() && !now.Before(e.remindAt[slot]) })
	e.tell(due, "+sdown", func(name string, slot int) string {
		former := e.former[slot]
		return fmt.Sprintf("slave %s %s @ %s %s", former.Addr, hostAndPort(former), name, hostAndPort(current[slot]))
	})
	for _, slot := range due {
		e.remindAt[slot] = time.Time{}
	}
}

// tell publishes an event to the clients of some slots. Slots with the same payload share a message.
func (e *events) tell(concerned []int, channel string, payload func(name string, slot int) string) {
	for _, name := range e.names {
		audiences := map[string][]int{}
		for _, slot := range concerned {
			text := payload(name, slot)
			audiences[text] = append(audiences[text], slot)
		}
		for text, audience := range audiences {
			e.publish(channel, text, func(client netip.Addr) bool { return slices.Contains(audience, slotOf(client)) })
		}
	}
}

func slotsWhere(test func(slot int) bool) (found []int) {
	for slot := range slots {
		if test(slot) {
			found = append(found, slot)
		}
	}
	return found
}

func (m *masters) describe(name string, slot int) string {
	return fmt.Sprintf("master %s %s", name, hostAndPort(m[slot]))
}

func hostAndPort(n Node) string {
	host, port, _ := net.SplitHostPort(n.Addr)
	return host + " " + port
}
