package contention

import (
	"maps"
	"slices"

	"shardkv/internal/kv"
)

const (
	maxAnchored   = 4096 // keys in all
	maxScriptKeys = 64   // further keys of a script are ignored
	maxKeyBytes   = 256  // and so are longer ones

	contendedFor = 60_000
	spanningFor  = 500    // see NoteSpanning
	halveEvery   = 60_000 // the counts of uses

	// A key is rare beside one with rareRatio times its uses.
	rareRatio = 8
	// strayUses make no difference between two keys, so that one odd script does not move an anchor.
	strayUses = 2

	// A script that gives a key one of its last two anchors adds one to its score, and any other subtracts
	// maxScore. So the keys of a job queue reach minScore, and accounts that scripts pair at random do not.
	minScore = 3
	maxScore = 16
)

// Anchors finds contended keys that scripts keep using together. All work on them should queue at
// the leader of one of them, their anchor.
type Anchors struct {
	keys   map[kv.Key]*scriptKey
	period int64 // of halveEvery
}

type scriptKey struct {
	key            kv.Key
	uses           int
	anchor, former kv.Key
	score          int
	client         int64 // of the last script
	contendedUntil int64
	spanningUntil  int64
}

// appendKnown appends what is known of a script's keys.
func (a *Anchors) appendKnown(known []*scriptKey, keys []kv.Key) []*scriptKey {
	for _, key := range keys[:min(len(keys), maxScriptKeys)] {
		if k := a.keys[key]; k != nil {
			known = append(known, k)
		}
	}
	return known
}

// mostUsed returns the key that recurs most, or nil. Nodes count a little differently and must still
// choose the same, so the lowest name wins among those that are nearly level.
func mostUsed(keys []*scriptKey) (best *scriptKey) {
	most := 0
	for _, k := range keys {
		most = max(most, k.uses)
	}
	for _, k := range keys {
		level := 2*k.uses > most && k.uses+strayUses >= most-most/rareRatio
		if level && (best == nil || k.key.Name < best.key.Name) {
			best = k
		}
	}
	return best
}

// NoteScript records the keys of a script that may write, and its client's ID, which is 0 if it was forwarded.
// The anchor counts as contended if clients take turns, which shows in an ID below the last.
func (a *Anchors) NoteScript(keys []kv.Key, client, now int64) {
	if len(keys) < 2 {
		return
	}
	a.age(now)
	for _, key := range keys[:min(len(keys), maxScriptKeys)] {
		if k := a.keys[key]; k != nil {
			k.uses++
		} else if len(key.Name) <= maxKeyBytes {
			a.keys[key] = &scriptKey{key: key, uses: 1}
		}
	}
	known := a.appendKnown(make([]*scriptKey, 0, maxScriptKeys), keys)
	anchor := mostUsed(known)
	for _, k := range known {
		k.follow(anchor.key)
		if k == anchor && (client == 0 || client < k.client) {
			k.contendedUntil = now + contendedFor
		}
		k.client = client
	}
}

func (k *scriptKey) follow(anchor kv.Key) {
	switch {
	case anchor == k.anchor, anchor == k.former:
		k.score = min(k.score+1, maxScore)
	case k.former != kv.Key{}:
		k.score = max(k.score-maxScore, -maxScore)
	}
	if anchor != k.anchor {
		k.former = k.anchor
		k.anchor = anchor
	}
}

// age lets old uses fade. To make room, it first drops the keys that do not recur, such as those of single jobs.
func (a *Anchors) age(now int64) {
	if period := now / halveEvery; period != a.period {
		a.period = period
		for _, k := range a.keys {
			k.uses -= k.uses / 2
		}
	}
	if a.keys != nil && len(a.keys)+maxScriptKeys <= maxAnchored {
		return
	}
	maps.DeleteFunc(a.keys, func(_ kv.Key, k *scriptKey) bool { return k.uses <= minScore })
	if a.keys == nil || len(a.keys) > maxAnchored*3/4 {
		a.keys = map[kv.Key]*scriptKey{}
	}
}

// NoteContention records that a transaction on some keys has lost an attempt to others.
func (a *Anchors) NoteContention(keys []kv.Key, now int64) {
	for _, k := range a.appendKnown(nil, keys) {
		k.contendedUntil = now + contendedFor
	}
}

// OfScript returns the anchor of a script's keys. They have none if a key that is not rare keeps
// changing its anchor, since several leaders would then compete for it.
func (a *Anchors) OfScript(keys []kv.Key, now int64) (kv.Key, bool) {
	known := a.appendKnown(make([]*scriptKey, 0, maxScriptKeys), keys)
	anchor := mostUsed(known)
	if anchor == nil || anchor.score < minScore || now >= anchor.contendedUntil {
		return kv.Key{}, false
	}
	unsettled := func(k *scriptKey) bool { return k.score < 0 && k.uses*rareRatio > anchor.uses }
	return anchor.key, !slices.ContainsFunc(known, unsettled)
}

// NoteSpanning records that a script over several groups has succeeded. Plain commands follow its
// anchor until the returned time, and so neither within one group nor while a group is down.
func (a *Anchors) NoteSpanning(anchor kv.Key, now int64) (until int64) {
	until = now + spanningFor
	if k := a.keys[anchor]; k != nil {
		k.spanningUntil = until
	}
	return until
}

// OfCommand returns the anchor of a key that a plain command writes. Each call lowers
// the key's score: where such commands outnumber the scripts, they are cheaper outside the queue.
func (a *Anchors) OfCommand(key kv.Key, now int64) (kv.Key, bool) {
	k := a.keys[key]
	if k == nil || k.score < minScore || a.keys[k.anchor] == nil || now >= a.keys[k.anchor].spanningUntil {
		return kv.Key{}, false
	}
	k.score--
	return k.anchor, true
}
