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

// switchChannels are those on which a client hears that it has another master.
var switchChannels = []string{"+sdown", "+odown", "+switch-master"}

// events tells each client what a node knows of its master, in Sentinel's format. Service.mu guards it.
type events struct {
	names   []string
	publish func(channel, payload string, to func(client netip.Addr) bool)

	// These are by bucket.
	down     [buckets]bool // the last event about the master was +sdown
	former   masters
	remindAt [buckets]time.Time // zero if no reminder is due
}

// setDown publishes +sdown or -sdown to the clients for whom the master's state has changed.
func (e *events) setDown(current *masters, down bool) {
	changed := bucketsWhere(func(bucket int) bool { return e.down[bucket] != down })
	channel := "-sdown"
	if down {
		channel = "+sdown"
	}
	e.tell(changed, channel, current.describe)
	for _, bucket := range changed {
		e.down[bucket] = down
	}
}

// switched publishes a whole failover at once, to the clients whose master has changed. node-redis ignores
// +switch-master and asks again on +sdown and +odown, so those must not come before the successor is known.
func (e *events) switched(from, to *masters) {
	moved := from.changedIn(to)
	up := slices.DeleteFunc(slices.Clone(moved), func(bucket int) bool { return e.down[bucket] })
	e.tell(up, "+sdown", from.describe)
	e.tell(moved, "+odown", func(name string, bucket int) string { return from.describe(name, bucket) + " #quorum 1/1" })
	e.tell(moved, "+switch-master", func(name string, bucket int) string {
		return fmt.Sprintf("%s %s %s", name, hostAndPort(from[bucket]), hostAndPort(to[bucket]))
	})
	for _, bucket := range moved {
		e.down[bucket] = false
		e.former[bucket] = from[bucket]
		e.remindAt[bucket] = time.Now().Add(remindAfter)
	}
}

// remind reports the former master as a replica that is down, as Sentinel does after a failover.
// This reaches a client that asked just before the switch and subscribed just after it.
func (e *events) remind(current *masters) {
	now := time.Now()
	due := bucketsWhere(func(bucket int) bool { return !e.remindAt[bucket].IsZero() && !now.Before(e.remindAt[bucket]) })
	e.tell(due, "+sdown", func(name string, bucket int) string {
		former := e.former[bucket]
		return fmt.Sprintf("slave %s %s @ %s %s", former.Addr, hostAndPort(former), name, hostAndPort(current[bucket]))
	})
	for _, bucket := range due {
		e.remindAt[bucket] = time.Time{}
	}
}

// tell publishes an event to the clients of some buckets. Buckets with the same payload share a message.
func (e *events) tell(concerned []int, channel string, payload func(name string, bucket int) string) {
	for _, name := range e.names {
		audiences := map[string][]int{}
		for _, bucket := range concerned {
			text := payload(name, bucket)
			audiences[text] = append(audiences[text], bucket)
		}
		for text, audience := range audiences {
			e.publish(channel, text, func(client netip.Addr) bool { return slices.Contains(audience, bucketOf(client)) })
		}
	}
}

func bucketsWhere(test func(bucket int) bool) (found []int) {
	for bucket := range buckets {
		if test(bucket) {
			found = append(found, bucket)
		}
	}
	return found
}

// changedIn returns the buckets whose clients next sends to another address.
func (m *masters) changedIn(next *masters) []int {
	return bucketsWhere(func(bucket int) bool { return m[bucket].Addr != next[bucket].Addr })
}

func (m *masters) describe(name string, bucket int) string {
	return fmt.Sprintf("master %s %s", name, hostAndPort(m[bucket]))
}

func hostAndPort(n Node) string {
	host, port, _ := net.SplitHostPort(n.Addr)
	return host + " " + port
}
