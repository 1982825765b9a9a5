package peers

import (
	"context"
	"errors"
	"slices"
	"testing"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/kv"
	"shardkv/node/local/budget"
	"shardkv/node/peers/rpc"
)

func TestLargeReadsRunOnlyWithMemory(t *testing.T) {
	readsOf := func(n int, room kv.Room) []group.Read {
		return slices.Repeat([]group.Read{{Command: kv.Command{Room: room}}}, n)
	}
	pool := budget.NewPool("reads", 128<<20)
	needs := func(rooms ...kv.Room) readFunc {
		return func(reads []group.Read) (replies []group.ReadReply, err error) {
			for i, r := range reads {
				code := machine.OK
				if r.Command.Room < rooms[i] {
					code = machine.Throttled
				} else if rooms[i] > kv.SmallRoom && pool.Stats().Used < int64(rooms[i]) {
					t.Errorf("a read of %d bytes ran with %d", rooms[i], pool.Stats().Used)
				}
				replies = append(replies, group.ReadReply{Code: code})
			}
			return replies, nil
		}
	}
	for _, c := range []struct {
		room  kv.Room
		needs []kv.Room
		want  []machine.Code
	}{
		{kv.SmallRoom, []kv.Room{kv.MediumRoom, kv.SmallRoom}, []machine.Code{machine.Throttled, machine.OK}},
		{kv.MediumRoom, []kv.Room{kv.MediumRoom}, []machine.Code{machine.OK}},
	} {
		lease := pool.Lease(nil)
		replies, err := withinRoom(t.Context(), lease, readsOf(len(c.needs), c.room), needs(c.needs...))
		lease.Release()
		if err != nil || !slices.EqualFunc(replies, c.want, func(r group.ReadReply, code machine.Code) bool { return r.Code == code }) {
			t.Errorf("room %d for %v: %+v, %v", c.room, c.needs, replies, err)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := errors.Join(pool.Lease(nil).Grow(ctx, 80<<20), pool.Lease(nil).Grow(ctx, 80<<20)); err != nil {
		t.Fatal(err)
	}
	if _, err := withinRoom(ctx, pool.Lease(nil), readsOf(1, kv.FullRoom), needs(kv.FullRoom)); !errors.Is(err, rpc.ErrOverloaded) {
		t.Errorf("without memory: %v", err)
	}
}
