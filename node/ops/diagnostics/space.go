package diagnostics

import (
	"context"
	"errors"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/diag"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/transport"
	"shardkv/internal/wire"
	"shardkv/node/access/acl"
	"shardkv/node/access/rights"
	"shardkv/node/peers/peercall"
)

// maxSampling leaves cores to the clients, however many people ask.
const maxSampling = 2

const leaderPoll = 200 * time.Millisecond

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
	db := q.DB
	if db == diag.AllDatabases { // serveSpace leaves out the others that the user cannot reach.
		db = 0
	}
	if err := rights.List(u, db); err != nil {
		return diag.Space{}, forbidden(err)
	}
	if err := s.checkDB(db); err != nil {
		return diag.Space{}, err
	}
	table := s.cfg.Table()
	var mu sync.Mutex
	var answers []spaceAnswer
	var asking sync.WaitGroup
	for gid := range table.Holders { // A group that has left the config may still serve shards.
		if gid == 0 {
			continue
		}
		asking.Go(func() {
			if answer, err := s.askGroup(ctx, spaceRequest{GID: gid, Query: q, User: u.Append(nil)}); err == nil {
				mu.Lock()
				defer mu.Unlock()
				answers = append(answers, answer)
			}
		})
	}
	asking.Wait()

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

// replicaOf returns the node to ask about a group. Without a leader, any replica knows enough.
func (s *Service) replicaOf(gid shard.GID) string {
	table := s.cfg.Table()
	if holders := table.Holders[gid]; table.Leaders[gid] == "" && len(holders) > 0 {
		return holders[0].Node
	}
	return table.Leaders[gid]
}

// askGroup turns to another node when replicaOf changes, since a frozen one never answers.
func (s *Service) askGroup(ctx context.Context, req spaceRequest) (spaceAnswer, error) {
	for {
		node := s.replicaOf(req.GID)
		call, cancel := context.WithCancel(ctx)
		go func() {
			defer cancel()
			for s.replicaOf(req.GID) == node && wake.Sleep(call, leaderPoll) {
			}
		}()
		answer, err := spaceCall.Ask(call, s.cfg.Net, node, req)
		cancel()
		if err == nil || ctx.Err() != nil || s.replicaOf(req.GID) == node {
			return answer, err
		}
	}
}

func (s *Service) serveSpace(ctx context.Context, _ string, req spaceRequest) (spaceAnswer, error) {
	r := wire.NewReader(req.User)
	user := acl.ReadUser(r)
	if r.Close() != nil || req.Query.Count < 1 || req.Query.DB < diag.AllDatabases || req.Query.DB >= kv.Databases {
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
	req.Query.Hides = func(db int) bool { return rights.Select(user, db) != nil }
	space, shards, err := g.Space(ctx, req.Query, user.CanRead)
	return spaceAnswer{space, shards}, err
}
