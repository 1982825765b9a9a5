package backups

import (
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/api"
	"shardkv/node/local/budget"
	"shardkv/node/router/coordinator"
)

// The body of a transaction returns these to discard its writes.
var (
	errDryRun   = errors.New("ERR dry run")
	errExcluded = errors.New("ERR a key must be left alone")
)

// RestoreKeys reads a request of some size and restores its keys in one transaction.
// It draws on the memory budget as a client's transaction does.
func (s *Service) RestoreKeys(ctx context.Context, body io.Reader, size int64) (backup.KeysAnswer, error) {
	if err := s.requireJoined(); err != nil {
		return backup.KeysAnswer{}, err
	}
	request, work := s.cfg.Budget.Clients.Lease(nil), s.cfg.Budget.Work.Lease(nil)
	defer request.Release()
	defer work.Release()
	most, overBudget := work.Most()
	if most > 0 && size > most {
		return backup.KeysAnswer{TooLarge: string(overBudget)}, nil
	}
	if err := request.Grow(ctx, size); err != nil {
		return backup.KeysAnswer{}, api.Unavailable("%v", err)
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(body, data); err != nil {
		return backup.KeysAnswer{}, api.Invalid("malformed request: %v", err)
	}
	decoded := backup.KeysMemory(data)
	if most > 0 && size+decoded > most {
		return backup.KeysAnswer{TooLarge: string(overBudget)}, nil
	}
	if err := request.Grow(ctx, decoded); err != nil {
		return backup.KeysAnswer{}, api.Unavailable("%v", err)
	}
	t, err := readKeysTxn(data)
	if err != nil {
		return backup.KeysAnswer{}, api.Invalid("malformed request: %v", err)
	}
	t.wrote = s.cfg.Wrote
	conn := s.cfg.Router.Conn()
	defer conn.Close()
	err = t.run(budget.With(ctx, work), conn)
	if err == nil {
		answer := backup.KeysAnswer{Outcomes: t.outcomes}
		t.compare(budget.With(ctx, work), conn, s.cfg.Wall(), &answer)
		return answer, nil
	}
	return keysFailure(err, overBudget)
}

// keysFailure answers for a transaction that failed. The client sends it again after Unavailable,
// so that must mean that nothing was written.
func keysFailure(err error, overBudget budget.Refusal) (backup.KeysAnswer, error) {
	_, refused := errors.AsType[txn.Refusal](err)
	switch {
	case errors.Is(err, txn.ErrInDoubt):
		return backup.KeysAnswer{}, api.InDoubt("%v", err)
	case mayPass(kv.ErrorOf(err).Code) && err.Error() != string(overBudget):
		return backup.KeysAnswer{}, api.Unavailable("%v", err)
	case refused && !errors.Is(err, txn.ErrStandby) && !errors.Is(err, txn.ErrUnconfirmed):
		return backup.KeysAnswer{TooLarge: err.Error()}, nil
	}
	return backup.KeysAnswer{}, api.Refused("%v", err)
}

// keysTxn is the transaction that restores some keys.
type keysTxn struct {
	backup.KeysMode
	bytes    int
	keys     [][]backup.Record
	outcomes []backup.Outcome
	excluded []bool // the key's outcome is final, and later runs skip it
	wrote    func(kv.Command)
}

func readKeysTxn(data []byte) (*keysTxn, error) {
	mode, keys, err := backup.ReadKeys(data)
	return &keysTxn{
		KeysMode: mode, bytes: len(data), keys: keys,
		outcomes: make([]backup.Outcome, len(keys)), excluded: make([]bool, len(keys)),
	}, err
}

// timeout is generous for a request of many items, which no client waits for and which is costly
// to begin again. client.timeout is meant for the commands of clients.
func (t *keysTxn) timeout() time.Duration {
	if t.bytes > 1<<20 {
		return 30 * time.Second
	}
	return 5 * time.Second
}

func (t *keysTxn) run(ctx context.Context, session coordinator.Session) error {
	req := coordinator.Request{ReadOnly: t.DryRun, Bytes: t.bytes, Timeout: t.timeout(), Body: t.body}
	for _, records := range t.keys {
		req.Keys = append(req.Keys, records[0].Name())
	}
	for {
		_, err := session.Run(ctx, req, false)
		if errors.Is(err, errDryRun) {
			return nil
		}
		if !errors.Is(err, errExcluded) {
			return err
		}
	}
}

// body loads the keys. Only loading a value shows whether it has expired or is refused, and by
// then the live key is overwritten. The transaction is then discarded and runs without such keys.
func (t *keysTxn) body(_ context.Context, tx coordinator.Tx) (kv.Reply, error) {
	var discard error
	for i, records := range t.keys {
		if t.excluded[i] {
			continue
		}
		existed, err := exists(tx, records[0])
		if err != nil {
			return kv.Reply{}, err
		}
		if existed && !t.Replace {
			t.outcomes[i] = backup.KeyKept
			continue
		}
		outcome, err := t.load(tx, records)
		switch {
		case err != nil:
			return kv.Reply{}, err
		case outcome == backup.KeyCreated && existed:
			outcome = backup.KeyReplaced
		case outcome == backup.KeyCreated, outcome == backup.KeyExpired && !existed:
		default:
			t.excluded[i] = true
			discard = errExcluded
		}
		t.outcomes[i] = outcome
	}
	if t.DryRun {
		discard = errDryRun
	}
	return kv.Reply{}, discard
}

// load overwrites a key, and returns KeyCreated, KeyExpired or the reason of a refusal.
func (t *keysTxn) load(tx coordinator.Tx, records []backup.Record) (backup.Outcome, error) {
	for i, rec := range records {
		cmd, err := rec.LoadCommand(i == 0)
		if err != nil {
			return "", err
		}
		if !t.DryRun {
			t.wrote(cmd)
		}
		reply, err := tx.Exec(cmd)
		if err != nil || reply.Kind == kv.Error {
			return backup.Outcome(strings.TrimPrefix(string(reply.Data), "ERR ")), err
		}
	}
	stored, err := exists(tx, records[0])
	if !stored {
		return backup.KeyExpired, err
	}
	return backup.KeyCreated, err
}

func exists(tx coordinator.Tx, rec backup.Record) (bool, error) {
	reply, err := tx.Exec(kv.Command{Op: kv.OpExists, DB: rec.DB, Args: [][]byte{rec.Key}})
	return reply.Int > 0, err
}
