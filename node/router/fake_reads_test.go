package router

import (
	"cmp"
	"context"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/shard"
	"shardkv/node/peers/rpc"
)

// Replicas are the same for every group.
func (f *fake) Replicas(shard.GID) []string { f.mu.Lock(); defer f.mu.Unlock(); return f.replicas }

func (f *fake) Read(ctx context.Context, node string, gid shard.GID, reads []group.Read) ([]group.ReadReply, error) {
	f.mu.Lock()
	f.reads++
	n, on := f.reads, f.onRead
	f.mu.Unlock()
	if on != nil {
		if replies, err, done := on(n, slices.Clone(reads)); done {
			return replies, err
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.leaders[gid] != node {
		return nil, &rpc.NotLeaderError{Leader: f.leaders[gid]}
	}
	return f.answer(gid, reads), nil
}

// answer executes reads on a group. f.mu is held.
func (f *fake) answer(gid shard.GID, reads []group.Read) (replies []group.ReadReply) {
	for _, r := range reads {
		switch code, ask := f.accepts(gid, r.Shard); {
		case f.readMax > 0 && len(replies) == f.readMax:
			return replies
		case code != machine.OK:
			replies = append(replies, group.ReadReply{Code: code, Ask: ask})
		default:
			reply := group.ReadReply{Reply: f.exec(r.Shard, r.Command)}
			if reply.Reply.Exceeds(r.Command.Room) {
				reply = group.ReadReply{Code: machine.Throttled}
			}
			replies = append(replies, reply)
		}
	}
	return replies
}

func (f *fake) ReadReplica(ctx context.Context, node string, gid shard.GID, reads []group.Read) ([]group.ReadReply, error) {
	f.mu.Lock()
	on := f.onReplica
	f.mu.Unlock()
	if on != nil {
		if err := on(ctx, node, reads); err != nil {
			return nil, err
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked = append(f.asked, node)
	return f.answer(gid, reads), nil
}

// ReadStale answers, as of age ago, from what it was given as old.
func (f *fake) ReadStale(gid shard.GID, reads []group.Read, within time.Duration, since time.Time) ([]group.ReadReply, time.Duration, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.age == 0 || f.age > within || !time.Now().Add(-f.age).After(since) {
		return nil, 0, false
	}
	f.staleReads += len(reads)
	return f.answer(gid, reads), f.age, true
}

func (f *fake) Walk(ctx context.Context, node string, gid shard.GID, w group.Walk) (group.Page, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.leaders[gid] != node {
		return group.Page{}, &rpc.NotLeaderError{Leader: f.leaders[gid]}
	}
	if code, ask := f.accepts(gid, w.Shard); code != machine.OK {
		return group.Page{Code: code, Ask: ask}, nil
	}
	var keys []string
	for key := range f.rows[w.Shard] {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b string) int { return cmp.Compare(position(a), position(b)) })
	return page(keys, w), nil
}

func position(key string) uint64 { return machine.ScanPosition([]byte(key)) }

// page answers a walk from the sorted keys of its shard.
func page(keys []string, w group.Walk) group.Page {
	first, _ := slices.BinarySearchFunc(keys, w.Position, func(key string, at uint64) int { return cmp.Compare(position(key), at) })
	p := group.Page{Done: true}
	for i, key := range keys[first:] {
		if i == w.Limit {
			p.Done, p.Next = false, position(key)
			break
		}
		p.Num++
		if !w.CountOnly {
			p.Keys = append(p.Keys, []byte(key))
		}
	}
	return p
}
