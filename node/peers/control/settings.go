package control

import (
	"context"

	"shardkv/ctrler/placement"
	"shardkv/internal/feed"
	"shardkv/internal/settings"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/peers/rpc"
)

// Configure has the ctrler change the settings, and returns them. It may be repeated. Errors as with Change.
func (x *Service) Configure(ctx context.Context, c settings.Change) (settings.Settings, error) {
	r, err := x.Calls.AtLeader(ctx, 0, transport.KindConfigure, wire.AppendString(rpc.NewRequest(0), c.Events), x.configureHere)
	return rpc.Decode(r, err, settings.Read)
}

func (x *Service) configureHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	change := settings.ReadChange(r)
	c, err := x.Calls.CtrlerTarget(r)
	if err != nil {
		return nil, err
	}
	now, err := c.Configure(ctx, change)
	return now.Append(nil), err
}

// EditUsers has the ctrler apply an edit, which may be empty, and returns the newest users. applied
// is false if another edit came first. If known is current, it is not sent again.
// It may be repeated. Errors as with Change.
func (x *Service) EditUsers(ctx context.Context, known settings.Users, e settings.UserEdit) (users settings.Users, applied bool, err error) {
	request := e.AppendBody(wire.AppendUvarints(rpc.NewRequest(0), known.ID))
	r, err := x.Calls.AtLeader(ctx, 0, transport.KindUsers, request, x.editUsersHere)
	users, err = rpc.Decode(r, err, func(r *wire.Reader) settings.Users {
		applied = r.Bool()
		if r.Len() == 0 {
			return known
		}
		return settings.ReadUsers(r)
	})
	return users, applied, err
}

func (x *Service) editUsersHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	known, edit := r.Uvarint(), settings.ReadUserEdit(r)
	c, err := x.Calls.CtrlerTarget(r)
	if err != nil {
		return nil, err
	}
	users, applied, err := c.EditUsers(ctx, edit)
	answer := wire.AppendBool(nil, applied)
	if err == nil && users.ID != known {
		answer = users.Append(answer)
	}
	return answer, err
}

// EditCaches has the ctrler apply an edit unless another came first, and returns the newest caches.
// It may be repeated. Errors as with Change.
func (x *Service) EditCaches(ctx context.Context, e settings.CacheEdit) (settings.Caches, error) {
	r, err := x.Calls.AtLeader(ctx, 0, transport.KindEditCaches, e.AppendBody(rpc.NewRequest(0)), x.editCachesHere)
	return rpc.Decode(r, err, settings.ReadCaches)
}

func (x *Service) editCachesHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	return x.editListHere(ctx, r, settings.ReadCaches, (*placement.State).Caches)
}

// EditFeeds is EditCaches for the feeds.
func (x *Service) EditFeeds(ctx context.Context, e settings.FeedEdit) (feed.List, error) {
	r, err := x.Calls.AtLeader(ctx, 0, transport.KindEditFeeds, e.AppendBody(rpc.NewRequest(0)), x.editFeedsHere)
	return rpc.Decode(r, err, feed.ReadList)
}

func (x *Service) editFeedsHere(ctx context.Context, r *wire.Reader) ([]byte, error) {
	return x.editListHere(ctx, r, feed.ReadList, (*placement.State).Feeds)
}

func (x *Service) editListHere[L settings.List](ctx context.Context, r *wire.Reader, read func(*wire.Reader) L, stored func(*placement.State) L) ([]byte, error) {
	edit := settings.ReadEdit(r, read)
	c, err := x.Calls.CtrlerTarget(r)
	if err != nil {
		return nil, err
	}
	err = c.EditList(ctx, edit)
	return stored(c.State()).Append(nil), err
}
