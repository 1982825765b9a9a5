package archive

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"shardkv/internal/backup/delta"
)

// chainCheckWait is how long the first point waits for the check of a resumed chain.
const chainCheckWait = 2 * time.Second

// encodeState compresses, since each point has a state, and that names every shard.
func encodeState(s delta.State) []byte {
	text, _ := json.Marshal(s) // it has only numbers and strings
	return encoder().EncodeAll(text, nil)
}

func decodeState(data []byte) (s delta.State, err error) {
	text, err := decoder().DecodeAll(data, nil)
	if err == nil {
		err = json.Unmarshal(text, &s)
	}
	return s, err
}

// resume takes the newest point as the parent, if it can be one. A group that has lost its pins
// meanwhile sends all its keys.
func (w *Writer) resume(ctx context.Context) error {
	if w.newest.number == 0 {
		return nil
	}
	newest, err := readPoint(ctx, w.o.Storage, w.newest.name())
	if err != nil {
		return err
	}
	if newest.Resume == nil {
		w.noteNewChain("the last point was saved by a release before 0.7.0 or below cluster version 7, and cannot be resumed")
		return nil
	}
	state, err := decodeState(newest.Resume)
	if err != nil {
		return err
	}
	chain, err := readChain(ctx, w.o.Storage, w.newest)
	if err != nil {
		return err
	}
	var files []file
	for _, m := range slices.Backward(chain) {
		w.chain.add(&m)
		files = append(files, m.Files...)
	}
	w.parent = &pinnedPoint{manifest: newest, cut: delta.Resume(ctx, w.o.postPatiently, state)}
	w.resumed = checkChain(ctx, w.o.Storage, files)
	return nil
}

// chainCheck reads a resumed chain back in the background, so that a restart ends a damaged one.
// Its methods accept nil.
type chainCheck struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error
}

func checkChain(ctx context.Context, s Storage, files []file) *chainCheck {
	ctx, cancel := context.WithCancel(ctx)
	c := &chainCheck{cancel: cancel, done: make(chan struct{})}
	go func() {
		c.err = readFiles(ctx, s, files)
		close(c.done)
	}()
	select {
	case <-c.done:
	case <-time.After(chainCheckWait):
	}
	return c
}

// failure returns nil while the check runs.
func (c *chainCheck) failure() error {
	if c == nil {
		return nil
	}
	select {
	case <-c.done:
		return c.err
	default:
		return nil
	}
}

func (c *chainCheck) stop() {
	if c != nil {
		c.cancel()
		<-c.done
	}
}
