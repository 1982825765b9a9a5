package archive

import (
	"context"
	"time"

	"shardkv/internal/base/wake"
)

// fullCopy saves the cut of an increment once more, as a full point, while further increments are saved.
type fullCopy struct {
	of    *pinnedPoint
	later inventory // the points that were saved meanwhile

	cancel context.CancelFunc
	done   chan struct{}

	// These belong to the copy's goroutine until done is closed.
	manifest manifest
	warnings []string
	err      error
}

// StartCopy begins a full copy of the point that Save returned last. It returns false if that is full
// already, or if a copy is under way.
func (w *Writer) StartCopy(ctx context.Context) bool {
	if w.copy != nil || w.newest.number == w.chain.base {
		return false
	}
	c := &fullCopy{of: w.parent, done: make(chan struct{}), manifest: w.parent.manifest.fullCopy()}
	c.manifest.Settings = w.chain.settings
	ctx, c.cancel = context.WithCancel(ctx)
	w.copy = c
	go func() {
		defer close(c.done)
		c.err = c.save(ctx, w.o, w.dest)
	}()
	return true
}

// fullCopy returns the manifest of a full copy of an increment, without files.
func (m *manifest) fullCopy() manifest {
	full := *m
	full.lineage = lineage{
		Cluster: m.Cluster, Number: m.Number, Base: m.Number, Previous: m.Previous,
		Increment: m.point().name(), IncrementChecksum: m.Checksum,
	}
	full.Files = []file{}
	full.Bytes = 0
	full.StoredBytes = 0
	return full
}

func (c *fullCopy) save(ctx context.Context, o Options, dest *destination) error {
	// The callbacks of Options belong to the goroutine that saves the increments.
	o.Progress = func(Progress) {}
	o.Warn = func(line string) { c.warnings = append(c.warnings, line) }
	if err := o.save(ctx, c.of.cut.Cut, &c.manifest, c.of.cut.EachWholePage); err != nil {
		return err
	}
	c.manifest.Version = max(c.manifest.Version, withCopies)
	c.manifest.Keys = c.of.manifest.Keys
	// A failed put may still take effect, so from here on the files must stay.
	for pause := firstBackoff; ; pause = min(2*pause, maxBackoff) {
		err := dest.commitCopy(ctx, &c.manifest)
		if err == nil || isConflict(err) || !wake.Sleep(ctx, pause) {
			return err
		}
	}
}

// FinishCopy waits some time for the full copy, and makes it the start of the chain. It returns
// the zero Point if there is none, or if it goes on.
func (w *Writer) FinishCopy(ctx context.Context, wait time.Duration) (Point, error) {
	c := w.copy
	if c == nil || !c.await(wait) {
		return Point{}, nil
	}
	w.stopCopy()
	if c.err != nil {
		if ctx.Err() == nil && !isConflict(c.err) { // Otherwise its commit is in doubt.
			w.clean = false
			w.cleanUp(ctx)
		}
		return Point{}, c.err
	}
	for _, line := range c.warnings {
		w.o.Warn(line)
	}
	if c.manifest.Number > w.chain.base { // Otherwise another chain has begun meanwhile.
		w.addToChain(&c.manifest)
		w.chain.addIncrements(c.later)
	}
	w.dest.addBase(c.manifest.point())
	return c.manifest.point(), nil
}

// await says whether the copy has ended within some time.
func (c *fullCopy) await(wait time.Duration) bool {
	select {
	case <-c.done:
		return true
	default:
	}
	select {
	case <-c.done:
		return true
	case <-time.After(wait):
		return false
	}
}

// stopCopy ends the full copy, if there is one, and releases its cut unless that is the parent.
func (w *Writer) stopCopy() {
	if w.copy == nil {
		return
	}
	w.copy.cancel()
	<-w.copy.done
	if w.copy.of != w.parent {
		w.copy.of.release()
	}
	w.copy = nil
}
