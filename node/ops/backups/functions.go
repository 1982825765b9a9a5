package backups

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/api"
	"shardkv/node/local/budget"
	"shardkv/node/router/coordinator"
	"shardkv/node/script"
	"shardkv/node/script/function"
)

// RestoreFunctions stores saved libraries in one transaction, and leaves the others alone.
func (s *Service) RestoreFunctions(ctx context.Context, req backup.FunctionsRequest) (answer backup.FunctionsAnswer, err error) {
	if err := s.requireJoined(); err != nil {
		return answer, err
	}
	saved, err := readLibraries(req.Records)
	if err != nil {
		return answer, api.Invalid("%v", err)
	}
	work := s.cfg.Budget.Work.Lease(nil)
	defer work.Release()
	conn := s.cfg.Router.Conn()
	defer conn.Close()
	_, err = conn.Run(budget.With(ctx, work), coordinator.Request{Body: func(_ context.Context, tx coordinator.Tx) (kv.Reply, error) {
		var err error
		if answer, err = putLibraries(tx, saved, req.Replace); err == nil && req.DryRun {
			err = errDryRun
		}
		return kv.Reply{}, err
	}}, false)
	switch {
	case err == nil || errors.Is(err, errDryRun):
		return answer, nil
	case errors.Is(err, txn.ErrInDoubt), mayPass(kv.ErrorOf(err).Code): // a repetition does no harm
		return answer, api.Unavailable("%v", err)
	}
	return answer, api.Refused("no library was restored: %s", strings.TrimPrefix(err.Error(), "ERR "))
}

func readLibraries(records []byte) (all []*script.Library, err error) {
	err = backup.EachRecord(records, func(rec backup.Record) error {
		items, err := rec.DecodeItems()
		for _, item := range items {
			if rec.DB != kv.FunctionDB || len(item) < 2 {
				return errors.New("a record holds no libraries")
			}
			l, err := function.Decode(item[0], item[1])
			if err != nil {
				return err
			}
			if l != nil {
				all = append(all, l)
			}
		}
		return err
	})
	return all, err
}

func putLibraries(tx coordinator.Tx, saved []*script.Library, replace bool) (backup.FunctionsAnswer, error) {
	var failure error
	exec := func(cmd kv.Command) kv.Reply {
		reply, err := tx.Exec(cmd)
		if err != nil {
			failure = err
			return kv.ErrorReply(err.Error())
		}
		return reply
	}
	answer := backup.FunctionsAnswer{Created: []string{}, Replaced: []string{}, Kept: []string{}, Unchanged: []string{}}
	var cache function.Cache
	live, err := cache.Read(exec)
	if err != nil {
		return answer, cmp.Or(failure, err)
	}
	var wanted []*script.Library
	for _, l := range saved {
		switch {
		case live.Holds(l):
			answer.Unchanged = append(answer.Unchanged, l.Name)
		case !live.Has(l.Name):
			answer.Created = append(answer.Created, l.Name)
			wanted = append(wanted, l)
		case replace:
			answer.Replaced = append(answer.Replaced, l.Name)
			wanted = append(wanted, l)
		default:
			answer.Kept = append(answer.Kept, l.Name)
		}
	}
	err = cache.Put(exec, live, wanted...)
	return answer, cmp.Or(failure, err)
}
