package forward

import (
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"shardkv/internal/kv"
)

const (
	maxScripts   = 4096 // beyond that all are forgotten
	maxPredicted = 8    // keys of one script
	maxKeyArgs   = 32   // arguments that are searched for the names of keys
	maxTemplate  = 256  // bytes of a key
	recentFor    = 10   // seconds
)

// byScript holds a value for each name of a script. The zero value is empty.
type byScript[T any] struct {
	mu     sync.RWMutex
	values map[string]T
}

func (b *byScript[T]) get(name string) T {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.values[name]
}

func (b *byScript[T]) set(name string, value T) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.values == nil || len(b.values) == maxScripts {
		b.values = map[string]T{}
	}
	b.values[name] = value
}

// KeyPredictor learns which keys the scripts of a node use. It only decides where a script queues,
// never what it does. The zero value knows none.
type KeyPredictor struct {
	scripts byScript[prediction]

	// recent has, for the keys that scripts have queued for, half of a hash and a time in seconds.
	recent [4096]atomic.Uint64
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
	if t.arg < 0 || t.arg >= len(args) || len(args[t.arg]) > maxTemplate {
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
func (p *KeyPredictor) Predict(name string, args [][]byte) (keys []string) {
	if known := p.scripts.get(name); known.confirmed {
		for _, t := range known.keys {
			keys = append(keys, t.name(args))
		}
	}
	return keys
}

// Forget drops what was learned of a script.
func (p *KeyPredictor) Forget(name string) { p.scripts.set(name, prediction{}) }

// AppendUsed adds a key to those that Learn is given, if there is room.
func AppendUsed(used []string, key []byte) []string {
	if len(used) == maxPredicted || len(key) > maxTemplate || slices.Contains(used, string(key)) {
		return used
	}
	return append(used, string(key))
}

// Learn notes the first keys that a script has used. It keeps each template that still fits.
func (p *KeyPredictor) Learn(name string, args [][]byte, used []string) {
	old := p.scripts.get(name)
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

var recentSeed = maphash.MakeSeed()

// bucketOf returns where a key is noted, and what is stored there beside the time.
func (p *KeyPredictor) bucketOf(key kv.Key) (*atomic.Uint64, uint64) {
	hash := maphash.String(recentSeed, key.Name) + uint64(key.DB)
	return &p.recent[hash%uint64(len(p.recent))], hash &^ (1<<32 - 1)
}

// NoteKeys records that a script queues for some keys.
func (p *KeyPredictor) NoteKeys(keys []kv.Key) {
	now := uint64(uint32(time.Now().Unix()))
	for _, key := range keys {
		if bucket, tag := p.bucketOf(key); bucket.Load() != tag|now {
			bucket.Store(tag | now)
		}
	}
}

// UsesAny says whether scripts have lately queued for one of some keys.
func (p *KeyPredictor) UsesAny(keys []kv.Key) bool {
	now := uint64(uint32(time.Now().Unix()))
	return slices.ContainsFunc(keys, func(key kv.Key) bool {
		bucket, tag := p.bucketOf(key)
		return (tag|now)-bucket.Load() <= recentFor
	})
}
