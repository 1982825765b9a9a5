package backups

import (
	"bytes"
	"context"
	"strconv"

	"golang.org/x/sync/errgroup"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/version"
	"shardkv/node/api"
	"shardkv/node/router"
	"shardkv/node/router/coordinator"
	"shardkv/node/router/segment"
)

const (
	// pipelines run side by side, because a lane has one batch in flight per shard.
	pipelines     = 8
	pipelineBytes = 256 << 10
)

// Load stores records through the router. It may be repeated after any error.
func (s *Service) Load(ctx context.Context, records []byte) (struct{}, error) {
	return struct{}{}, s.inRuns(ctx, records, func(run []backup.Record) error {
		var cmds []kv.Command
		for i, rec := range run {
			cmd, err := rec.Command()
			if err != nil {
				return err
			}
			s.cfg.Wrote(cmd)
			if rec.Offset > 0 && s.mayBeEvicted(rec) {
				if rec.EarlierExpiry != 0 {
					if err := s.continueHash(ctx, rec, cmd); err != nil {
						return err
					}
					continue
				}
				cmd = kv.LoadIfExists(cmd)
			}
			// A piece must not be stored if the one before it has failed.
			if cmds = append(cmds, cmd); i+1 == len(run) || sameKey(rec, run[i+1]) {
				if _, err := s.do(ctx, cmds...); err != nil {
					return err
				}
				cmds = nil
			}
		}
		return nil
	})
}

// continueHash loads a later record of a hash into a cache. If the hash is missing although some of
// its earlier fields have not expired, it was evicted, and the record is dropped. Log time decides that.
func (s *Service) continueHash(ctx context.Context, rec backup.Record, load kv.Command) error {
	conn := s.cfg.Router.Conn()
	defer conn.Close()
	reply := transact(ctx, conn, load, func(tx coordinator.Tx) (kv.Reply, error) {
		present, err := exists(tx, rec)
		if err != nil || !present && !kv.Expired(kv.Value{ExpireAt: rec.EarlierExpiry}, tx.Now(rec.Name())) {
			return kv.ReplyOK, err
		}
		return tx.Exec(load)
	})
	return replyError(load, reply)
}

func sameKey(a, b backup.Record) bool { return a.DB == b.DB && bytes.Equal(a.Key, b.Key) }

func (s *Service) mayBeEvicted(rec backup.Record) bool {
	c, isCache := s.cfg.Caches.Settings().Find(rec.DB)
	return isCache && (!c.Volatile || rec.ExpireAt != 0)
}

// inRuns calls fn concurrently for runs of records. The records of one key share a run.
func (s *Service) inRuns(ctx context.Context, records []byte, fn func([]backup.Record) error) error {
	if _, err := backup.CountKeys(records); err != nil {
		return api.Invalid("%v", err)
	}
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(pipelines)
	var run []backup.Record
	size := 0
	err := backup.EachRecord(records, func(rec backup.Record) error {
		if full := run; (len(run) >= segment.MaxBatchCommands || size >= pipelineBytes) && !sameKey(run[len(run)-1], rec) {
			calls.Go(func() error { return fn(full) })
			run, size = nil, 0
		}
		run, size = append(run, rec), size+len(rec.Key)+len(rec.Items)
		return ctx.Err()
	})
	calls.Go(func() error {
		if err != nil {
			return err
		}
		return fn(run)
	})
	return calls.Wait()
}

// Marker changes the marker of a restore, and returns it as it is then.
func (s *Service) Marker(ctx context.Context, req backup.MarkerRequest) (backup.Marker, error) {
	m, err := s.marker(ctx, req)
	if m.Exists && req.Op == backup.GetMarker {
		err = s.checkSameExclusions(req)
	} else if m.Exists {
		err = s.announceRestore(ctx, req) // An update reaches the nodes that have come back.
	}
	if err == nil && m.Exists && req.DropOnce && s.cfg.Net.Version() >= version.ReplacedRecords {
		_, err = s.inEachShard(ctx, s.allShards(), func(shard.ID) kv.Command { return kv.FlushCommand(kv.FunctionDB, false) })
	}
	if err == nil && req.Op == backup.DeleteMarker {
		s.announce(ctx, history{Restored: req.Backup})
	}
	if err == nil && req.Op == backup.GetMarker && !m.Exists {
		m.Unfinished = s.unfinishedRestore(ctx)
	}
	return m, err
}

func (s *Service) marker(ctx context.Context, req backup.MarkerRequest) (backup.Marker, error) {
	key, files := []byte(backup.MarkerPrefix+req.Backup), []byte(strconv.Itoa(req.Files))
	get := kv.Command{Op: kv.OpGet, DB: backup.MarkerDB, Args: [][]byte{key}}
	change, ok := map[backup.MarkerOp]kv.Command{
		backup.GetMarker:    get,
		backup.CreateMarker: {Op: kv.OpSet, DB: backup.MarkerDB, Args: [][]byte{key, files, []byte("NX")}},
		backup.UpdateMarker: {Op: kv.OpSet, DB: backup.MarkerDB, Args: [][]byte{key, files, []byte("XX")}},
		backup.DeleteMarker: {Op: kv.OpDel, DB: backup.MarkerDB, Args: [][]byte{key}},
	}[req.Op]
	if !ok || len(key) > kv.MaxKey {
		return backup.Marker{}, api.Invalid("want the id of a backup, and get, create, update or delete")
	}
	replies, err := s.do(ctx, change, get)
	if err != nil {
		return backup.Marker{}, err
	}
	n, err := strconv.Atoi(string(replies[1].Data))
	return backup.Marker{
		Exists: err == nil && n >= 0, Files: n, TakesEarlierExpiry: true,
		TakesFunctions: true, TakesFieldTimes: true, TakesHighDatabases: true,
	}, nil
}

// do runs a pipeline. Its first error reply becomes the error.
func (s *Service) do(ctx context.Context, cmds ...kv.Command) ([]kv.Reply, error) {
	if err := s.requireJoined(); err != nil {
		return nil, err
	}
	conn := s.cfg.Router.Conn()
	defer conn.Close()
	replies := conn.Do(ctx, cmds, router.Options{})
	for i, reply := range replies {
		if kv.IsLimit(reply) {
			reply = transact(ctx, conn, cmds[i], func(tx coordinator.Tx) (kv.Reply, error) { return tx.Exec(cmds[i]) })
		}
		if err := replyError(cmds[i], reply); err != nil {
			return nil, err
		}
	}
	return replies, nil
}

// replyError returns Unavailable if another try may succeed, and nil for a reply that is no error.
func replyError(cmd kv.Command, reply kv.Reply) error {
	switch {
	case reply.Kind != kv.Error:
		return nil
	case mayPass(reply.Code()):
		return api.Unavailable("%s", reply.Data)
	}
	return api.Refused("key %.100q in database %d: %s", cmd.Args[0], kv.DBNumber(cmd.DB), reply.Data)
}

// mayPass says whether another try may succeed.
func mayPass(code kv.ErrorCode) bool {
	return code.Retryable() || code == kv.InDoubt || code == kv.NoSpace
}

// transact runs a command through a transaction, whose limits admit whatever a cluster has stored.
func transact(ctx context.Context, conn *router.Conn, cmd kv.Command, run func(coordinator.Tx) (kv.Reply, error)) kv.Reply {
	body := func(_ context.Context, tx coordinator.Tx) (kv.Reply, error) { return run(tx) }
	reply, err := conn.Run(ctx, coordinator.Request{Keys: cmd.AllKeys(), Bytes: cmd.Size(), Body: body}, false)
	if err != nil {
		return kv.ErrorOf(err).Reply()
	}
	return reply
}
