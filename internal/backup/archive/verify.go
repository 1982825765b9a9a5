package archive

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// Verify reads and checks a whole backup. Its error names the first damaged file, and
// Warn is told of each further one.
func Verify(ctx context.Context, o Options) (Summary, error) {
	m, err := readManifest(ctx, o.Storage)
	if err == nil {
		err = o.verify(ctx, m)
	}
	return m.Summary, err
}

func (o Options) verify(ctx context.Context, m manifest) error {
	var first error
	err := o.eachFile(ctx, "verifying", m.Files, func(_ int, _ []byte, err error) error {
		switch {
		case !errors.As(err, new(damageError)):
			return err
		case first == nil:
			first = err
		default:
			o.Warn(err.Error())
		}
		return nil
	})
	if first != nil {
		return fmt.Errorf("%w: %s", first, hintDamage)
	}
	return err
}

// eachFile calls fn with the outcome of reading each file, in order, and reads ahead meanwhile.
func (o Options) eachFile(ctx context.Context, phase string, files []file, fn func(i int, records []byte, err error) error) error {
	var ahead [workers]struct {
		done    sync.WaitGroup
		records []byte
		err     error
	}
	ctx, cancel := context.WithCancel(ctx)
	for i := range ahead {
		defer ahead[i].done.Wait()
	}
	defer cancel()
	at, next := Progress{Phase: phase, Total: int64(len(files))}, 0
	for i := 0; i < len(files) && ctx.Err() == nil; i++ {
		for ; next < min(i+workers, len(files)); next++ {
			slot, f := &ahead[next%workers], files[next]
			slot.done.Go(func() { slot.records, slot.err = readFile(ctx, o.Storage, f) })
		}
		slot := &ahead[i%workers]
		slot.done.Wait()
		if err := fn(i, slot.records, slot.err); err != nil {
			return err
		}
		at.Done, at.Bytes = at.Done+1, at.Bytes+files[i].Bytes
		o.Progress(at)
	}
	return ctx.Err()
}
