package acl

import (
	"bytes"
	"slices"
	"strings"
)

const (
	textSentinelChannel = textChannel + ": only nodes publish on Sentinel's channels, so use another name"
	textEventChannel    = textChannel + ": publish events only about keys that this user may write"
)

// sentinelChannels is sorted. It also has the events that no node publishes, since clients act on
// them all the same. The last line has what go-redis, Lettuce and node-redis listen for beyond those.
var sentinelChannels = slices.Sorted(strings.FieldsSeq(`
	__sentinel__:hello +switch-master +redirect-to-master +reset-master +config-update-from
	+sdown -sdown +odown -odown +reboot +role-change -role-change +monitor -monitor +set +tilt -tilt
	+sentinel -dup-sentinel +sentinel-address-switch +sentinel-address-update +sentinel-invalid-addr
	+slave +convert-to-slave +fix-slave-config +selected-slave +promoted-slave
	+slave-reconf-sent +slave-reconf-sent-be -slave-reconf-sent-timeout +slave-reconf-inprog +slave-reconf-done
	+new-epoch +try-failover +vote-for-leader +elected-leader +failover-detected +failover-end +failover-end-for-timeout
	+failover-state-select-slave +failover-state-send-slaveof-noone +failover-state-wait-promotion +failover-state-reconf-slaves
	-failover-abort-not-elected -failover-abort-no-good-slave -failover-abort-slave-timeout -failover-abort-master-timeout
	+script-child -script-child -script-error -script-timeout -cmd-link-reconnection -pubsub-link-reconnection
	+replica-reconf-done failover-end failover-end-for-timeout fix-slave-config switch-master
`))

// IsSentinelChannel reports whether clients take a channel's messages for those of Sentinel.
// Some then send their password to the address in the message, so no user may publish there.
func IsSentinelChannel(channel []byte) bool {
	_, found := slices.BinarySearch(sentinelChannels, string(channel))
	return found
}

// AllChannels reports whether the user's patterns exclude no channel.
func (u *User) AllChannels() bool { return u.Channels == nil || slices.Contains(u.Channels, "*") }

// CanSubscribe reports whether the user may subscribe to a channel. Sentinel's are open to all,
// because a client uses one login for its data and for failing over.
func (u *User) CanSubscribe(channel []byte) bool {
	return u.AllChannels() || matchesAny(u.Channels, channel) || IsSentinelChannel(channel)
}

// CanSubscribePattern is CanSubscribe for a pattern. As in Redis, that must equal one of the user's.
func (u *User) CanSubscribePattern(pattern string) bool {
	return u.AllChannels() || slices.Contains(u.Channels, pattern) || IsSentinelChannel([]byte(pattern))
}

// CheckPublish returns nil if a user with write access may send the message, and else a *Denial.
func (u *User) CheckPublish(channel, payload []byte) error {
	if IsSentinelChannel(channel) {
		return u.denial(ReasonChannel, channel, textSentinelChannel)
	}
	if !u.AllChannels() && !matchesAny(u.Channels, channel) {
		return u.DenyChannel(channel)
	}
	if u.AllKeys() || !isEventChannel(channel) {
		return nil
	}
	key, ok := eventKey(channel, payload)
	if !ok || !u.mayUse(Writes, key) {
		return u.denial(ReasonChannel, channel, textEventChannel)
	}
	return nil
}

const (
	keyspacePrefix    = "__keyspace@"
	keyeventPrefix    = "__keyevent@"
	invalidateChannel = "__redis__:invalidate"
)

// isEventChannel reports whether subscribers take a channel's messages for events of keys.
// That includes whatever matches their usual patterns, such as __keyevent@* and __key*__:*.
func isEventChannel(channel []byte) bool {
	begins := func(prefix string) bool { return bytes.HasPrefix(channel, []byte(prefix)) }
	return begins(keyspacePrefix) || begins(keyeventPrefix) || string(channel) == invalidateChannel ||
		begins("__key") && bytes.Contains(channel, []byte("__:"))
}

// eventKey returns the key that an event is about. ok is false for a malformed channel,
// from which different subscribers would read different keys.
func eventKey(channel, payload []byte) (key []byte, ok bool) {
	if string(channel) == invalidateChannel {
		return payload, true
	}
	head, rest, ok := bytes.Cut(channel, []byte("__:"))
	switch string(bytes.TrimRight(head, "0123456789")) {
	case keyspacePrefix:
		return rest, ok
	case keyeventPrefix:
		return payload, ok
	}
	return nil, false
}
