package txn

import (
	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

// WatchTTL is how long a watch lasts at least, in ms. Its row lasts up to twice as
// long, so that watching a key again seldom writes.
const WatchTTL = 30 * 60 * 1000

// Token identifies the watch row of a key. All watchers of the key share the row, and
// any write to the key deletes it. The zero Token means no row.
type Token struct {
	Attempt Owner
	Serial  uint64
}

// Owner identifies one attempt in the cluster.
type Owner struct{ Origin, Num uint64 }

// Watch is the state of a key at WATCH. It needs no release.
type Watch struct {
	Key    kv.Key
	Token  Token
	Exists bool
	Since  int64 // log time; a field that expires later changes the key

	FieldsExpire bool // it is a hash with such fields
}

// Append appends the encoding of t.
func (t Token) Append(b []byte) []byte {
	return wire.AppendUvarints(b, t.Attempt.Origin, t.Attempt.Num, t.Serial)
}

// ReadToken reads what Append wrote.
func ReadToken(r *wire.Reader) Token { return Token{readOwner(r), r.Uvarint()} }

func readOwner(r *wire.Reader) Owner { return Owner{r.Uvarint(), r.Uvarint()} }

// Watch begins to watch a key. It cannot be discarded, so a body that calls it does
// nothing else.
func (tx *Tx) Watch(key kv.Key) Watch {
	w, k := tx.watched(key), tx.a.use(key)
	if w.Token == (Token{}) {
		tx.a.tokens++
		w.Token = Token{tx.a.owner, tx.a.tokens}
	}
	if w.Token != k.state.Token || k.state.TokenExpiry < k.now+WatchTTL {
		k.token, k.op.Watch = w.Token, w.Token
	}
	return w
}

// watched returns the present state of a key, and makes the commit depend on it.
func (tx *Tx) watched(key kv.Key) Watch {
	k, name := tx.a.use(key), []byte(key.Name)
	k.op.Watched, k.op.Token = true, k.state.Token
	tx.a.level = Existence
	v, found := tx.overlay.Get(key.DB, name)
	return Watch{key, k.token, found && !kv.Expired(v, k.now), k.clock, v.HasFieldTimes()}
}

// unchanged says whether a key is as it was at WATCH, and makes the commit depend on that.
func (tx *Tx) unchanged(w Watch) bool {
	present := tx.watched(w.Key)
	if present.Token != w.Token || present.Exists != w.Exists {
		return false
	}
	// Deleting a field drops the token, so those that have expired since are still stored.
	k := tx.a.use(w.Key)
	next := tx.a.nextFieldExpiry(k, w.Since)
	if next != 0 && next <= k.now {
		return false
	}
	k.commitBefore(next)
	return true
}
