package execute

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
	maxHinted    = 4096 // scripts; beyond that all are forgotten
	maxPredicted = 8    // keys of one script
	maxKeyArgs   = 32   // arguments that are searched for the names of keys
	maxTemplate  = 256  // bytes of a key
	stayHomeFor  = 10 * time.Second
	recentFor    = 10 // seconds
)

// scriptHints is what a node has learned of the scripts that it runs, by their names. It only
// decides where a script queues, never what it does. The zero value knows none.
type scriptHints struct {
	mu     sync.RWMutex
	byName map[string]scriptHint

	// recent has, for the keys that scripts have queued for, half of a hash and a time in seconds.
	recent [4096]atomic.Uint64
}

type scriptHint struct {
	keys      []keyTemplate // of its last run, if it declares none
	confirmed bool          // they also fit the run before
	homeUntil time.Time     // a leader has sent it back, so it is not forwarded before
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

func (h *scriptHints) get(name string) scriptHint {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.byName[name]
}

func (h *scriptHints) change(name string, edit func(*scriptHint)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byName == nil || len(h.byName) == maxHinted {
		h.byName = map[string]scriptHint{}
	}
	hint := h.byName[name]
	edit(&hint)
	h.byName[name] = hint
}

func (h *scriptHints) staysHome(name string) bool {
	until := h.get(name).homeUntil
	return !until.IsZero() && time.Now().Before(until)
}

func (h *scriptHints) keepHome(name string) {
	h.change(name, func(hint *scriptHint) { hint.homeUntil = time.Now().Add(stayHomeFor) })
}

// predict returns the keys that a script without declared keys will probably use.
func (h *scriptHints) predict(name string, args [][]byte) (keys []string) {
	if hint := h.get(name); hint.confirmed {
		for _, t := range hint.keys {
			keys = append(keys, t.name(args))
		}
	}
	return keys
}

func (h *scriptHints) forgetKeys(name string) {
	h.change(name, func(hint *scriptHint) { *hint = scriptHint{homeUntil: hint.homeUntil} })
}

// learn notes the first keys that such a script has used. It keeps each template that still fits.
func (h *scriptHints) learn(name string, args [][]byte, used []string) {
	old := h.get(name)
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
	h.change(name, func(hint *scriptHint) { hint.keys, hint.confirmed = kept, confirmed })
}

var recentSeed = maphash.MakeSeed()

// recentSlot returns where a key is noted, and what is stored there beside the time.
func (h *scriptHints) recentSlot(key kv.Key) (*atomic.Uint64, uint64) {
	hash := maphash.String(recentSeed, key.Name) + uint64(key.DB)
	return &h.recent[hash%uint64(len(h.recent))], hash &^ (1<<32 - 1)
}

func (h *scriptHints) noteKeys(keys []kv.Key) {
	now := uint64(uint32(time.Now().Unix()))
	for _, key := range keys {
		if slot, tag := h.recentSlot(key); slot.Load() != tag|now {
			slot.Store(tag | now)
		}
	}
}

// usesAny says whether scripts have lately queued for one of some keys.
func (h *scriptHints) usesAny(keys []kv.Key) bool {
	now := uint64(uint32(time.Now().Unix()))
	return slices.ContainsFunc(keys, func(key kv.Key) bool {
		slot, tag := h.recentSlot(key)
		return (tag|now)-slot.Load() <= recentFor
	})
}
