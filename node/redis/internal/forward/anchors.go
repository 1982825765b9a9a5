package forward

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
)

const (
	maxAnchored  = 4096 // keys in all
	maxVoters    = 16   // keys of one script
	contendedFor = 60   // seconds

	spanningFor = 500 * time.Millisecond // see NoteSpanning

	// A key follows its anchor from minScore on. A script that agrees adds one to the score, and any other
	// subtracts one, or more if the other anchors vary.
	// So the keys of a job queue get there, and accounts that scripts pair at random do not.
	minScore         = 3
	maxScore         = 16
	newAnchorPenalty = 4
)

// Anchors finds contended keys that scripts keep using together. All work on them should queue at
// the leader of one of them, their anchor. The zero value knows none.
type Anchors struct {
	until atomic.Int64 // the latest of all keys, which spares most commands the lock

	mu   sync.Mutex
	keys map[kv.Key]anchored
}

type anchored struct {
	anchor kv.Key
	rival  kv.Key // the last other anchor
	score  int
	client int64 // of the last script
	until  int64 // the Unix time up to which the key counts as contended

	spanned time.Time // see NoteSpanning
}

// anchorOf returns a script's first key, or a later one with which that name begins, as "jobs" for
// "jobs:delayed". It goes by names alone, so that all nodes choose the same.
func anchorOf(keys []kv.Key) kv.Key {
	anchor := keys[0]
	for _, key := range keys[1:] {
		if strings.HasPrefix(anchor.Name, key.Name) {
			anchor = key
		}
	}
	return anchor
}

func voters(keys []kv.Key) []kv.Key { return keys[:min(len(keys), maxVoters)] }

// NoteScript records the keys of a script that may write, and its client's ID, which is 0 if it was forwarded.
// The anchor counts as contended if clients take turns, which shows in an ID below the last.
func (a *Anchors) NoteScript(keys []kv.Key, client int64) {
	if len(keys) < 2 {
		return
	}
	anchor := anchorOf(voters(keys))
	a.mu.Lock()
	defer a.mu.Unlock()
	a.makeRoom()
	for _, key := range voters(keys) {
		if max(len(key.Name), len(anchor.Name)) > maxTemplate {
			continue
		}
		k, known := a.keys[key]
		if known {
			k.vote(anchor)
		} else {
			k.anchor = anchor
		}
		if key == anchor && (client == 0 || client < k.client) {
			k.until = a.extend()
		}
		k.client = client
		a.keys[key] = k
	}
}

func (k *anchored) vote(anchor kv.Key) {
	if anchor == k.anchor {
		k.score = min(k.score+1, maxScore)
		return
	}
	penalty := newAnchorPenalty
	if k.rival == anchor || k.rival == (kv.Key{}) {
		penalty = 1
	}
	k.score = max(k.score-penalty, -maxScore)
	k.rival = anchor
	if k.score <= 0 {
		k.anchor, k.rival = k.rival, k.anchor
	}
}

// makeRoom first drops the keys that do not recur, such as those of single jobs.
func (a *Anchors) makeRoom() {
	if a.keys != nil && len(a.keys)+maxVoters <= maxAnchored {
		return
	}
	maps.DeleteFunc(a.keys, func(_ kv.Key, k anchored) bool { return k.score < minScore })
	if a.keys == nil || len(a.keys) > maxAnchored*3/4 {
		a.keys = map[kv.Key]anchored{}
	}
}

// NoteContention records that a transaction on some keys has lost an attempt to others.
func (a *Anchors) NoteContention(keys []kv.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, key := range voters(keys) {
		if k, known := a.keys[key]; known {
			k.until = a.extend()
			a.keys[key] = k
		}
	}
}

// extend returns the end of a contention that is seen now.
func (a *Anchors) extend() int64 {
	until := time.Now().Unix() + contendedFor
	a.until.Store(until)
	return until
}

// Active says whether any key may have an anchor.
func (a *Anchors) Active() bool {
	until := a.until.Load()
	return until != 0 && time.Now().Unix() < until
}

// OfScript returns the first of a script's keys that is a contended anchor.
func (a *Anchors) OfScript(keys []kv.Key) (kv.Key, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, key := range voters(keys) {
		if a.isContendedAnchor(key) {
			return key, true
		}
	}
	return kv.Key{}, false
}

// NoteSpanning records that a script over several groups has succeeded. Plain commands follow
// its anchor only shortly after that, and so neither within one group nor while a group is down.
func (a *Anchors) NoteSpanning(anchor kv.Key) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if k, known := a.keys[anchor]; known {
		k.spanned = time.Now()
		a.keys[anchor] = k
	}
}

// OfCommand returns the contended anchor of a key that a plain command writes. Each call lowers
// the key's score: where such commands outnumber the scripts, they are cheaper outside the queue.
func (a *Anchors) OfCommand(key kv.Key) (kv.Key, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	k := a.keys[key]
	if k.score < minScore || !a.isContendedAnchor(k.anchor) || time.Since(a.keys[k.anchor].spanned) >= spanningFor {
		return kv.Key{}, false
	}
	k.score--
	a.keys[key] = k
	return k.anchor, true
}

func (a *Anchors) isContendedAnchor(key kv.Key) bool {
	k := a.keys[key]
	return k.anchor == key && k.score >= minScore && time.Now().Unix() < k.until
}
