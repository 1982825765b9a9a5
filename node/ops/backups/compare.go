package backups

import (
	"context"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
	"shardkv/internal/txn"
	"shardkv/node/router/coordinator"
)

// inspector is the part of a transaction that reads a key's rows.
type inspector interface {
	Inspect(kv.Key, func(kv.View, kv.Value)) error
}

var _ inspector = (*txn.Tx)(nil)

// compare tells an answer which of the keys that were not written equal their saved values. It reads
// in a transaction of its own, so that busy keys do not make the restore of others conflict.
// If that fails, the rest of the keys is in neither list.
func (t *keysTxn) compare(ctx context.Context, session coordinator.Session, now int64, answer *backup.KeysAnswer) {
	if deadline, ok := ctx.Deadline(); ok { // The client must still learn what was restored.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	var pending []int
	req := coordinator.Request{ReadOnly: true, Bytes: t.bytes, Timeout: t.timeout()}
	for i, outcome := range t.outcomes {
		if outcome == backup.KeyKept || outcome == backup.KeyReplaced && t.DryRun {
			pending = append(pending, i)
			req.Shared = append(req.Shared, t.keys[i][0].Name())
		}
	}
	req.Body = func(_ context.Context, tx coordinator.Tx) (kv.Reply, error) {
		for ; len(pending) > 0; pending = pending[1:] {
			same, err := equalsSaved(tx.(inspector), t.keys[pending[0]], now)
			if err != nil {
				return kv.Reply{}, err
			}
			if same {
				answer.Same = append(answer.Same, pending[0])
			} else {
				answer.Differ = append(answer.Differ, pending[0])
			}
		}
		return kv.Reply{}, errDryRun
	}
	if len(pending) > 0 {
		_, _ = session.Run(ctx, req, false)
	}
}

// equalsSaved reads little more of a key than its records hold.
func equalsSaved(tx inspector, records []backup.Record, now int64) (same bool, err error) {
	var saved backup.Digest
	for _, rec := range records {
		if err := saved.AddRecord(rec, now); err != nil {
			return false, err
		}
	}
	name := records[0].Name()
	err = tx.Inspect(name, func(view kv.View, header kv.Value) {
		live := backup.Digest{Type: header.DumpType(), ExpireAt: kv.OffsetOf(view).ToWall(header.ExpireAt)}
		if live.Type != saved.Type || live.ExpireAt != saved.ExpireAt {
			return
		}
		kv.DumpFrom(view, name.DB, []byte(name.Name), header, nil, func(item [][]byte) bool {
			live.Add(item, now)
			return live.Items <= saved.Items && live.Bytes <= saved.Bytes
		})
		same = live == saved
	})
	return same, err
}
