package stream_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"shardkv/internal/feed"
	"shardkv/internal/kv"
	_ "shardkv/internal/kv/commands"
	"shardkv/internal/kv/stream"
)

type fedStream struct {
	keys  *kv.Overlay
	feed  feed.Feed
	state []byte
}

func newFedStream(size int64) *fedStream {
	return &fedStream{keys: kv.NewOverlay(nil), feed: feed.Feed{Key: []byte("s"), Keep: feed.MaxKeep, Size: size}}
}

func (s *fedStream) exec(c kv.Command) kv.Reply {
	reply, writes := kv.Exec(s.keys, c, 1000)
	s.keys.Apply(writes)
	return reply
}

func (s *fedStream) say(line string) kv.Reply {
	c, err := kv.Parse(bytes.Fields([]byte(line)))
	if err != nil {
		panic(err)
	}
	return s.exec(c)
}

func (s *fedStream) add(entries ...feed.Entry) (more bool) {
	reply := s.exec(stream.FeedCommand(&s.feed, s.state, entries))
	s.state = reply.Items[0].Data
	return reply.Items[1].Int == 1
}

func setsOf(key string, n int) []feed.Entry {
	return slices.Repeat([]feed.Entry{{Event: kv.EventSet, Text: []byte(key)}}, n)
}

func TestPendingEntriesTakeNoRoomOfAFeed(t *testing.T) {
	s := newFedStream(4 << 10)
	s.say("XGROUP CREATE s g 0 MKSTREAM")
	for range 50 {
		s.add(setsOf("k", 20)...)
		s.say("XREADGROUP GROUP g c STREAMS s >")
	}
	if n := s.say("XLEN s").Int; n < 100 || n > 130 {
		t.Errorf("4 KiB keep %d entries", n)
	}
}

func TestADeliveryKeepsItsOwnEntries(t *testing.T) {
	s := newFedStream(feed.MinSize)
	s.add(setsOf("k", 500)...)
	if n := s.say("XLEN s").Int; n != 500 {
		t.Errorf("%d of 500 entries are left", n)
	}
}

func TestAFeedTrimsLongKeysInSteps(t *testing.T) {
	s := newFedStream(feed.MinSize)
	s.add(setsOf(strings.Repeat("k", 30_000), 100)...)
	steps := 1
	for s.add() {
		steps++
	}
	if n := s.say("XLEN s").Int; steps != 3 || n != 1 {
		t.Errorf("%d steps leave %d entries", steps, n)
	}
}

func TestAStartIsAboveLostEntriesOfTheSameTime(t *testing.T) {
	s := newFedStream(feed.MaxSize)
	s.say("XADD s 5000-3 event set key k")
	s.add(feed.Start)
	if got := s.say("XRANGE s (5000-999999 +"); len(got.Items) != 1 {
		t.Errorf("a reader that was ahead gets %d entries", len(got.Items))
	}
}

func TestAFeedLeavesAProgramsStreamAlone(t *testing.T) {
	s := newFedStream(feed.MinSize)
	s.feed.Keep = 1
	s.say("XADD s 1-1 field value")
	for _, entries := range [][]feed.Entry{nil, {feed.Start}} {
		if reply := s.exec(stream.FeedCommand(&s.feed, nil, entries)); reply.Kind != kv.Error {
			t.Errorf("%d entries get %v", len(entries), reply)
		}
	}
	if got := s.say("XRANGE s - +").Items; len(got) != 1 || feed.IsEntry(got[0]) {
		t.Errorf("the stream is %v", got)
	}
}

func TestAFeedRefusesATornStream(t *testing.T) {
	s := newFedStream(feed.MinSize)
	_, writes := kv.Exec(s.keys, stream.FeedCommand(&s.feed, nil, setsOf("k", 1)), 1000)
	for _, w := range writes {
		s.keys.Apply([]kv.Write{{Key: w.Key, Value: w.Value}}) // the header without its rows
	}
	if reply := s.exec(stream.FeedCommand(&s.feed, nil, setsOf("k", 1))); string(reply.Data) != kv.TextTorn {
		t.Errorf("got %v", reply)
	}
}
