package backups

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/diag"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/standby"
	"shardkv/internal/wire"
	"shardkv/node/api"
)

// Role reads or replaces the states of all shards.
func (s *Service) Role(ctx context.Context, req backup.RoleRequest) (site backup.Site, err error) {
	switch {
	case req.Next != nil:
		err = s.changeRoles(ctx, req)
	case !s.cfg.Peers.Joined():
		err = api.Unavailable("this node has not joined its cluster yet")
	case req.Renew:
	case req.Incoming > 0:
		site.NoRoom = whyNoRoom(ctx, s.cfg.Peers.Table(), req, s.cfg.Stored)
	case req.Partial:
		site.Only, site.Shards, err = s.readAnsweringRoles(ctx)
	default:
		site.Shards, err = s.readRoles(ctx, s.allShards())
	}
	site.Cluster = s.cfg.Cluster()
	site.Ticket = s.ticket()
	site.Version = s.cfg.Net.Version()
	site.Nodes = s.httpAddresses()
	site.Families = s.cfg.Peers.Config().Families
	site.Follower = s.follower()
	site.Followed = s.known().Points.Overdue > s.cfg.Wall()
	site.FileUsers = s.fileUsers()
	site.OtherFileUsers = s.known().Other.FileUsers
	site.UsersDiffer = s.usersDiffer()
	return site, err
}

func (s *Service) ticket() backup.Ticket {
	return backup.Ticket{Process: s.process, Uptime: time.Since(s.started).Milliseconds()}
}

// readAnsweringRoles asks each group by itself, and fails only if none answers.
func (s *Service) readAnsweringRoles(ctx context.Context) (shards []shard.ID, states standby.Shards, err error) {
	owned := map[shard.GID][]shard.ID{}
	for id, gid := range s.cfg.Peers.Config().Owners {
		owned[gid] = append(owned[gid], shard.ID(id))
	}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for _, ids := range owned {
		asking.Go(func() {
			answer, failure := s.readRoles(ctx, ids)
			mu.Lock()
			defer mu.Unlock()
			err = cmp.Or(err, failure)
			if failure == nil {
				shards = append(shards, ids...)
				states = append(states, answer...)
			}
		})
	}
	asking.Wait()
	if shards == nil {
		return nil, nil, cmp.Or(err, api.Unavailable("this node does not know the config yet"))
	}
	return shards, states, nil
}

func (s *Service) readRoles(ctx context.Context, shards []shard.ID) (standby.Shards, error) {
	replies, err := s.inEachShard(ctx, shards, func(shard.ID) kv.Command { return kv.Command{Op: kv.OpGetRole} })
	if err != nil {
		return nil, err
	}
	states := make(standby.Shards, len(replies))
	for i, reply := range replies {
		r := wire.NewReader(reply.Data)
		states[i] = standby.ReadState(r)
		if err := r.Close(); err != nil {
			return nil, err
		}
	}
	return states, nil
}

func (s *Service) changeRoles(ctx context.Context, req backup.RoleRequest) error {
	if err := s.checkSite(req.Cluster); err != nil {
		return err
	}
	shards := s.allShards()
	if req.Only != nil {
		shards = slices.DeleteFunc(shards, func(id shard.ID) bool { return !slices.Contains(req.Only, id) })
	}
	if len(shards) == 0 || len(shards) < len(req.Only) {
		return api.Invalid("want one or more different shards below %d", s.cfg.Shards)
	}
	if len(req.Next) != len(shards) || len(req.Terms) != len(shards) {
		return api.Invalid("want a term and a state for each of %d shards", len(shards))
	}
	ctx = context.WithoutCancel(ctx) // A sender that is interrupted must not leave the change half made and unannounced.
	if req.ConfirmsNodes() {
		left := req.Ticket.Left(s.ticket())
		if left <= 0 {
			return api.Unavailable("the request is late, or its states were read at another node or before this one restarted: try again")
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(left)*time.Millisecond)
		defer cancel()
		s.announce(ctx, history{Confirmed: true}) // or their leaders would close them again
	}
	if _, err := s.inEachShard(ctx, shards, req.Command); err != nil {
		return err
	}
	if closed := req.Next.AnyClosed(); closed != s.IsStandby() {
		s.cfg.Log.Info("the cluster has changed its role", "standby", closed)
		if closed {
			diag.Record(s.cfg.Log, diag.Admin, "the cluster is demoted, and closes to clients")
		} else {
			diag.Record(s.cfg.Log, diag.Admin, "the cluster is promoted, and opens to clients")
		}
		s.announce(ctx, history{Closed: closed, Opened: !closed})
	}
	return nil
}

func (s *Service) checkSite(cluster string) error {
	if own := s.cfg.Cluster(); cluster != own {
		return api.Refused("this node belongs to the cluster %s, not to %.40q: check --addr", own, cluster)
	}
	return s.requireJoined()
}

func (s *Service) allShards() (shards []shard.ID) {
	for id := range shard.ID(s.cfg.Shards) {
		shards = append(shards, id)
	}
	return shards
}

func (s *Service) inEachShard(ctx context.Context, shards []shard.ID, command func(shard.ID) kv.Command) ([]kv.Reply, error) {
	var cmds []kv.Command
	for _, id := range shards {
		cmds = append(cmds, command(id))
	}
	return s.doInShards(ctx, cmds, shards)
}

func (s *Service) doInShards(ctx context.Context, cmds []kv.Command, shards []shard.ID) ([]kv.Reply, error) {
	conn := s.cfg.Router.Conn()
	defer conn.Close()
	replies, err := conn.DoInShards(ctx, cmds, shards)
	switch {
	case err == nil:
		return replies, nil
	case mayPass(kv.ErrorOf(err).Code) || err.Error() == kv.TextStaleTerm:
		return nil, api.Unavailable("%v", err)
	}
	return nil, api.Refused("%v", err)
}

// Apply stores the records of a restore point at a standby.
func (s *Service) Apply(ctx context.Context, body []byte) (struct{}, error) {
	cluster, term, records, err := backup.ReadApply(body)
	if err != nil {
		return struct{}{}, api.Invalid("%v", err)
	}
	if err := s.checkSite(cluster); err != nil {
		return struct{}{}, err
	}
	config := s.cfg.Peers.Config()
	if config.Num == 0 {
		return struct{}{}, api.Unavailable("this node does not know the config yet")
	}
	return struct{}{}, s.inRuns(ctx, records, func(run []backup.Record) error { return s.applyRun(ctx, term, config.Map(), run) })
}

func (s *Service) applyRun(ctx context.Context, term uint64, keys shard.Map, run []backup.Record) error {
	var cmds []kv.Command
	var shards []shard.ID
	for i, rec := range run {
		cmd, err := rec.ApplyCommand(term)
		if err != nil {
			return err
		}
		cmds = append(cmds, cmd)
		shards = append(shards, keys.Of(rec.Key))
		if i+1 < len(run) && !sameKey(rec, run[i+1]) { // A key's next piece must wait for this one.
			continue
		}
		if _, err := s.doInShards(ctx, cmds, shards); err != nil {
			return err
		}
		cmds, shards = nil, nil
	}
	return nil
}
