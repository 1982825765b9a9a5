package contention

import (
	"slices"
	"strings"

	"shardkv/internal/kv"
)

const (
	maxPredicted = 8  // keys of one script
	maxKeyArgs   = 32 // arguments that are searched for the names of keys
	recentFor    = 10_000
)

// Predictor learns which keys the scripts of a node use. It only decides where a script queues,
// never what it does.
type Predictor struct {
	scripts table[string, prediction]
	recent  [4096]recentKey // by hash
}

// recentKey is a key that a script has queued for.
type recentKey struct {
	hash  keyHash
	until int64
}

type prediction struct {
	keys      []keyTemplate // of its last run, if it declares none
	confirmed bool          // they also fit the run before
}

// keyTemplate makes the name of a key from an argument, or from none if arg is negative.
type keyTemplate struct {
	prefix, suffix string
	arg            int
}

func (t keyTemplate) name(args [][]byte) string {
	if t.arg < 0 || t.arg >= len(args) || len(args[t.arg]) > maxKeyBytes {
		return t.prefix
	}
	return t.prefix + string(args[t.arg]) + t.suffix
}

// templateOf explains a key by the longest argument that is part of it.
func templateOf(key string, args [][]byte) keyTemplate {
	best, longest := keyTemplate{prefix: key, arg: -1}, 0
	for i, arg := range args[:min(len(args), maxKeyArgs)] {
		if len(arg) <= longest || len(arg) > len(key) {
			continue
		}
		if prefix, suffix, found := strings.Cut(key, string(arg)); found {
			best = keyTemplate{prefix, suffix, i}
			longest = len(arg)
		}
	}
	return best
}

// Predict returns the keys that a script without declared keys will probably use.
func (p *Predictor) Predict(name string, args [][]byte) (keys []string) {
	if known := p.scripts.entries[name]; known.confirmed {
		for _, t := range known.keys {
			keys = append(keys, t.name(args))
		}
	}
	return keys
}

// AppendUsed adds a key to those that Learn is given, if there is room.
func AppendUsed(used []string, key []byte) []string {
	if len(used) == maxPredicted || len(key) > maxKeyBytes || slices.Contains(used, string(key)) {
		return used
	}
	return append(used, string(key))
}

// Learn notes the first keys that a script has used. It keeps each template that still fits,
// so without keys it forgets the script.
func (p *Predictor) Learn(name string, args [][]byte, used []string) {
	old := p.scripts.entries[name]
	fits := func(t keyTemplate) bool { return slices.Contains(used, t.name(args)) }
	kept := slices.DeleteFunc(slices.Clone(old.keys), func(t keyTemplate) bool { return !fits(t) })
	if old.confirmed && len(kept) == len(old.keys) {
		return
	}
	confirmed := len(kept) > 0
	if !confirmed {
		for _, key := range used {
			kept = append(kept, templateOf(key, args))
		}
	}
	p.scripts.set(name, prediction{kept, confirmed})
}

// NoteKeys records that a script queues for some keys.
func (p *Predictor) NoteKeys(keys []kv.Key, now int64) {
	for _, key := range keys[:min(len(keys), len(p.recent))] {
		hash := hashOf(key.DB, key.Name)
		p.recent[hash%keyHash(len(p.recent))] = recentKey{hash, now + recentFor}
	}
}

// UsesAny says whether scripts have lately queued for one of some keys.
func (p *Predictor) UsesAny(keys []kv.Key, now int64) bool {
	return slices.ContainsFunc(keys, func(key kv.Key) bool {
		hash := hashOf(key.DB, key.Name)
		recent := p.recent[hash%keyHash(len(p.recent))]
		return recent.hash == hash && now < recent.until
	})
}
