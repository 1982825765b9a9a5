package archive

import (
	"context"
	"fmt"

	"shardkv/internal/backup"
	"shardkv/internal/kv"
)

// RestoreFunctions verifies a backup or a point, and restores its libraries into a cluster that may be serving.
func RestoreFunctions(ctx context.Context, o Options, from Source, mode backup.KeysMode) (s Summary, answer backup.FunctionsAnswer, err error) {
	m, _, err := from.open(ctx, o, func(db uint8, _ []byte) bool { return db == kv.FunctionDB })
	if err != nil {
		return s, answer, err
	}
	defer m.close()
	if !m.features.Functions {
		return s, answer, fmt.Errorf("there was no library at %s: choose an earlier backup or point", exactTime(m.Time))
	}
	req := backup.FunctionsRequest{KeysMode: mode}
	err = m.each(ctx, "reading", 0, func(_ int, rec backup.Record) error {
		req.Records = rec.Append(req.Records)
		return nil
	})
	if err == nil {
		err = o.retry(ctx, loadTimeout, backup.PathFunctions, req, &answer)
	}
	return m.Summary, answer, err
}
