package group

import (
	"context"

	"shardkv/group/machine"
	"shardkv/group/relay"
	"shardkv/store"
)

// Feeds returns what takes the events of the group's keys to their feeds.
func (g *Group) Feeds() *relay.Relay { return g.relay }

// The methods below make a source a relay.Replica.

func (s source) ReadRows(fn func(*machine.View, machine.Reader)) error {
	return s.Read(func(v *machine.View, rows *store.View) { fn(v, rows) })
}

// Log waits for a stamp, since an outbox takes its epoch from that.
func (s source) Log(ctx context.Context, encode func(stamp int64) []byte) error {
	if err := s.g.awaitClock(ctx); err != nil {
		return err
	}
	_, err := s.g.entry(ctx, encode)
	return err
}
