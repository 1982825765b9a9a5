package archive

import (
	"context"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/backup/delta"
)

const pageTimeout = 2 * time.Second

// withCut has the cluster pinned while fn runs.
func (o Options) withCut(ctx context.Context, req backup.CutRequest, fn func(*delta.Cut) error) error {
	var state delta.State
	if err := o.Post(ctx, backup.PathCut, req, &state.Cut); err != nil {
		return err
	}
	cut := delta.Resume(ctx, o.postPatiently, state)
	defer cut.Close()
	return fn(cut)
}

func (o Options) postPatiently(ctx context.Context, path string, in, out any) error {
	return o.retry(ctx, pageTimeout, path, in, out)
}
