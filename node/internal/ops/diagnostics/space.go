package diagnostics

import (
	"context"
	"errors"
	"fmt"

	"shardkv/internal/diag"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/internal/acl"
	"shardkv/node/internal/peercall"
)

// maxSampling leaves cores to the clients, however many people ask.
const maxSampling = 2

type spaceRequest struct {
	GID   shard.GID
	Query diag.SpaceQuery
	User  []byte // as acl.User.Append writes it
}

type spaceAnswer struct {
	Space  diag.Space
	Shards int // that it covers
}

var spaceCall = peercall.New(transport.KindSpace, peercall.Gob[spaceRequest](), peercall.Gob[spaceAnswer]())

// Space adds up what each group says of the keys that the user may read.
func (s *Service) Space(ctx context.Context, u *acl.User, q diag.SpaceQuery) (diag.Space, error) {
	if err := permit(u, "SCAN", "0"); err != nil {
		return diag.Space{}, err
	}
	if q.DB != diag.AllDatabases {
		if err := s.checkDB(q.DB); err != nil {
			return diag.Space{}, err
		}
	}
	table := s.cfg.Table()
	groups := map[string]shard.GID{}
	var names []string
	for gid := range table.Holders { // A group that has left the config may still serve shards.
		if gid != 0 {
			names = append(names, fmt.Sprint(gid))
			groups[fmt.Sprint(gid)] = gid
		}
	}
	answers := peercall.Gather(ctx, names, func(ctx context.Context, name string) (spaceAnswer, error) {
		gid := groups[name]
		return spaceCall.Ask(ctx, s.cfg.Net, table.Leaders[gid], spaceRequest{GID: gid, Query: q, User: u.Append(nil)})
	})

	sum := diag.Space{Prefixes: []diag.Prefix{}, Largest: []diag.LargeKey{}}
	covered := 0
	for _, answer := range answers {
		sum.Add(answer.Space)
		covered += answer.Shards
	}
	if covered == 0 {
		return diag.Space{}, unavailable("no group has answered: see `shardkv status`")
	}
	sum.MissingShards = max(len(table.Config.Owners)-covered, 0)
	sum.Trim(q.Count, q.Count)
	for i, p := range sum.Prefixes {
		sum.Prefixes[i].PrefixBase64 = diag.Base64(p.Prefix)
		sum.Prefixes[i].Estimated = sum.Estimated
	}
	for i, k := range sum.Largest {
		sum.Largest[i].KeyBase64 = diag.Base64(k.Key)
	}
	return sum, nil
}

func (s *Service) serveSpace(ctx context.Context, _ string, req spaceRequest) (spaceAnswer, error) {
	r := wire.NewReader(req.User)
	user := acl.ReadUser(r)
	if r.Close() != nil || req.Query.Count < 1 || req.Query.DB < diag.AllDatabases || req.Query.DB >= kv.DatabasesAt(s.cfg.Version()) {
		return spaceAnswer{}, errors.New("malformed request")
	}
	g := s.cfg.Replica(req.GID)
	if g == nil {
		return spaceAnswer{}, errors.New("the replica is not open")
	}
	select {
	case s.sampling <- struct{}{}:
		defer func() { <-s.sampling }()
	case <-ctx.Done():
		return spaceAnswer{}, ctx.Err()
	}
	space, shards, err := g.Space(ctx, req.Query, user.CanRead)
	return spaceAnswer{space, shards}, err
}
