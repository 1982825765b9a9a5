package notify

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"shardkv/internal/base/glob"
	"shardkv/internal/kv"
	"shardkv/node/messaging/pubsub"
)

const (
	keyspaceStem = "__keyspace@"
	keyeventStem = "__keyevent@"
	eventCodes   = 128 // as many as the change stream carries
)

// channelNames has the texts that all messages share.
type channelNames struct {
	databases [kv.Databases]atomic.Pointer[databaseNames] // by number; nil until needed
	event     [eventCodes][]byte
}

type databaseNames struct {
	keyspace []byte // before the key
	keyevent [eventCodes][]byte
}

func newChannelNames() *channelNames {
	n := new(channelNames)
	for e := range kv.Events() {
		n.event[e] = []byte(e.String())
	}
	return n
}

func (n *channelNames) of(number int) *databaseNames {
	if names := n.databases[number].Load(); names != nil {
		return names
	}
	names := &databaseNames{keyspace: fmt.Appendf(nil, "%s%d__:", keyspaceStem, number)}
	for e := range kv.Events() {
		names.keyevent[e] = n.appendKeyevent(nil, number, e)
	}
	n.databases[number].Store(names)
	return names
}

func (n *channelNames) appendKeyevent(b []byte, number int, e kv.Event) []byte {
	b = strconv.AppendInt(append(b, keyeventStem...), int64(number), 10)
	return append(append(b, "__:"...), n.event[e]...)
}

// mayBegin says whether a subscription may match a channel that begins with a stem.
func mayBegin(k pubsub.Kind, name, stem string) bool {
	if special := strings.IndexAny(name, `*?[\`); k == pubsub.Pattern && special >= 0 && special < len(stem) {
		return name[:special] == stem[:special]
	}
	return k != pubsub.ShardChannel && strings.HasPrefix(name, stem)
}

func concernsKeys(k pubsub.Kind, name string) bool {
	return mayBegin(k, name, keyspaceStem) || mayBegin(k, name, keyeventStem)
}

// audience counts the channels and patterns of this node that notifications may go to.
type audience struct {
	keyspace int
	keyevent [eventCodes]int
}

// count adds or takes away a topic that concernsKeys.
func (a *audience) count(names *channelNames, k pubsub.Kind, name string, change int) {
	if mayBegin(k, name, keyspaceStem) {
		a.keyspace += change
	}
	if !mayBegin(k, name, keyeventStem) {
		return
	}
	topic := []byte(name)
	var channel []byte
	for e := range kv.Events() {
		for number := range kv.Databases {
			channel = names.appendKeyevent(channel[:0], number, e)
			if k == pubsub.Channel && slices.Equal(topic, channel) || k == pubsub.Pattern && glob.Match(topic, channel, false) {
				a.keyevent[e] += change
				break
			}
		}
	}
}

// routes has the kinds of channel that each event goes to.
type routes [eventCodes]Flags

func (a *audience) routes(f Flags) (r routes) {
	for e := range kv.Events() {
		if a.keyspace > 0 && f.selects(keyspace, e) {
			r[e] |= keyspace
		}
		if a.keyevent[e] > 0 && f.selects(keyevent, e) {
			r[e] |= keyevent
		}
	}
	return r
}
