package forward

import (
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
	"shardkv/node/router/contention"
)

// Advisor gives contention.Anchors and contention.Predictor a lock and a clock. Its methods are theirs.
// The zero value knows nothing.
type Advisor struct {
	followUntil atomic.Int64 // the latest of all anchors, which spares most commands the lock

	mu        sync.Mutex
	anchors   contention.Anchors
	predictor contention.Predictor
}

func now() int64 { return time.Now().UnixMilli() }

func (a *Advisor) NoteScript(keys []kv.Key, client int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.predictor.NoteKeys(keys, now())
	a.anchors.NoteScript(keys, client, now())
}

func (a *Advisor) NoteContention(keys []kv.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.anchors.NoteContention(keys, now())
}

func (a *Advisor) NoteSpanning(anchor kv.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.followUntil.Store(a.anchors.NoteSpanning(anchor, now()))
}

func (a *Advisor) AnchorOfScript(keys []kv.Key) (kv.Key, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.anchors.OfScript(keys, now())
}

// AnchorsCommands says whether AnchorOfCommand may find an anchor. It takes no lock.
func (a *Advisor) AnchorsCommands() bool {
	until := a.followUntil.Load()
	return until != 0 && now() < until
}

func (a *Advisor) AnchorOfCommand(key kv.Key) (kv.Key, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.anchors.OfCommand(key, now())
}

func (a *Advisor) Predict(script string, args [][]byte) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.predictor.Predict(script, args)
}

func (a *Advisor) Learn(script string, args [][]byte, used []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.predictor.Learn(script, args, used)
}

func (a *Advisor) UsesAny(keys []kv.Key) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.predictor.UsesAny(keys, now())
}
