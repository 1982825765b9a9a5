package archive

import (
	"context"
	"sync"
	"time"

	"shardkv/internal/backup"
	"shardkv/internal/base/wake"
)

const (
	renewInterval  = 4 * time.Second // a fifth of the time after which nodes close a pin
	releaseTimeout = 2 * time.Second
	pageTimeout    = 2 * time.Second
)

// withCut has the cluster pinned while fn runs.
func (o Options) withCut(ctx context.Context, req backup.CutRequest, fn func(backup.Cut) error) error {
	var cut backup.Cut
	if err := o.Post(ctx, backup.PathCut, req, &cut); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for wake.Sleep(ctx, renewInterval) {
			_ = o.Post(ctx, backup.PathRenew, cut.Pins(), new(struct{})) // reading a lost pin fails
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
		defer cancel()
		_ = o.Post(ctx, backup.PathRelease, cut.Pins(), new(struct{})) // else the pins expire
	})
	defer renewing.Wait()
	defer cancel()
	return fn(cut)
}

// eachPage calls fn with each page of a source and the number of shards that end in it.
func (o Options) eachPage(ctx context.Context, cut backup.Cut, src backup.Source, fn func(page backup.Page, shards uint) error) error {
	for req := (backup.PageRequest{ID: cut.ID, Source: src}); !req.Cursor.Done(src); {
		var body []byte
		if err := o.retry(ctx, pageTimeout, backup.PathPage, req, &body); err != nil {
			return err
		}
		page, err := backup.ReadPage(body)
		if err != nil {
			return err
		}
		if err := fn(page, page.Shards-req.Cursor.Shards); err != nil {
			return err
		}
		req.Cursor = page.Cursor
	}
	return nil
}
