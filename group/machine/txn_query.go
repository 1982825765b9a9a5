package machine

import (
	"bytes"
	"slices"

	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/internal/version"
)

const (
	answerBytes  = 1 << 20 // of values and elements in an Answer, and one more
	omittedBytes = 2 << 20 // of values that a Load reads but leaves out, and one more
	smallValue   = 4 << 10 // a Load includes it unasked
)

// Query answers a query of a transaction, apart from reservations. now is the
// leader's running clock, or 0.
func (v *View) Query(r Reader, q *txn.Query, now int64) txn.Answer {
	a := txn.Answer{Clock: v.clock, Now: max(now, v.clock), Offset: v.offset, Position: v.history.End(), Here: true}
	if q.OnPatterns() {
		return v.answerPatterns(q, a)
	}
	if q.Kind == txn.Load {
		a.States = make([]txn.State, 0, len(q.Ops))
	}
	budget, omitted := answerBytes, 0
	for i := range q.Ops {
		// A value that is left out has still been read, while other queries waited.
		if omitted >= omittedBytes && v.version >= version.PartialLoads {
			break
		}
		op := &q.Ops[i]
		s := op.Shard(v.config.Map())
		code := v.Accepts(s)
		if code == OK && v.version < version.Transactions {
			code = Unsupported
		}
		if code != OK {
			return txn.Answer{Code: uint8(code), Shard: s, Ask: v.Ask(s)}
		}
		if q.Kind == txn.LogTime {
			continue
		}
		if v.refusesRead(r, s, op.Key) {
			return txn.Answer{Verdict: closedVerdict(v.shards[s].point)}
		}
		at := v.txns.TimeFor(op.Key, q.Owner, v.clock)
		if q.Kind == txn.Validate && op.Level == txn.Blind && !op.Watched && !op.Outdated(at) && !v.txns.Blocks(op.Key, true) {
			continue // only the History can tell against it
		}
		keys, state, holder := v.lookUp(v.rows(r, s), q, op, at)
		switch locked := holder != nil; {
		case q.Kind != txn.Load && !op.Holds(state):
			return txn.Answer{Verdict: txn.Conflict}
		case op.Outdated(at):
			return txn.Answer{Verdict: txn.Conflict}
		case q.Kind == txn.Scan:
			a.Elements, a.More = page(keys, op.Key, state.Value, q.Range)
		case locked:
			return v.refuse(q, holder, a.Now)
		case q.Kind == txn.Load:
			v.upkeep.report(v.version, op.Key.DB, []byte(op.Key.Name), state.Value)
			if !q.NoTouch {
				v.noteLoad(op.Key)
			}
			size := len(state.Value.Data)
			budget -= fit(keys, op.Key, &state, q, budget)
			omitted += size - len(state.Value.Data)
			a.States = append(a.States, state)
		}
	}
	if q.Kind == txn.Validate && !v.history.Unchanged(q.Since, v.config.Map(), q.Ops, q.Full) {
		a.Verdict = txn.Conflict
	}
	return a
}

// refuse answers a query that has met a lock.
func (v *View) refuse(q *txn.Query, holder *txn.Record, now int64) txn.Answer {
	if records := v.txns.Behind(q, now); records > 0 {
		return txn.Answer{Verdict: txn.Behind, Records: records}
	}
	switch {
	case now-holder.Time < txn.StuckAfter:
		return txn.Answer{Verdict: txn.Busy}
	case holder.Part > 0: // a reader waits for a shared lock once the key has expired
		return txn.Answer{Verdict: txn.Behind, Records: v.txns.Records(holder.ID)}
	}
	return txn.Answer{Verdict: txn.Stuck}
}

// lookUp returns a key as the query sees it at a log time, a view of its elements, and the intent that
// keeps the query from using it, if any.
func (v *View) lookUp(stored *countedRows, q *txn.Query, op *txn.Op, at int64) (kv.View, txn.State, *txn.Record) {
	state, expired := stored.state(op.Key, at, q.Kind == txn.Load && v.shards[stored.shard].watched || op.Watched)
	expired = expired || v.txns.HoldsExpiredField(op.Key, &state.Value, q.Owner, v.clock)
	for rec, i := range v.txns.Obstacles(op.Key, q.Owner) {
		switch held := &rec.Ops[i]; {
		case !held.Exclusive() && !q.Exclusive && !expired:
			return stored, state, nil
		case !q.ReadsThrough(rec):
			return stored, state, rec
		case v.txns.HeldSince(op.Key, v.clock) < v.clock:
			// The query could find the key expired, and a walk would show it again until the hold ends.
			return stored, state, rec
		case held.Exclusive():
			var keys kv.View = stored
			if w := held.Write; w != nil {
				old, _ := stored.Get(w.DB, w.Key)
				keys = overlayIntent(stored, old, *w)
				state = txn.State{}
				if value := valueAfter(old, w, rec.CollectionID(i)); !w.Delete && !kv.Expired(value, v.clock) {
					state.Exists, state.Value = true, value
				}
			}
			if held.Watch != (txn.Token{}) {
				state.Token, state.TokenExpiry = held.Watch, v.clock+2*txn.WatchTTL
			}
			return keys, state, nil
		}
	}
	return stored, state, nil
}

// fit removes a large value from a state or adds a few elements, and returns its size.
func fit(v kv.View, key kv.Key, s *txn.State, q *txn.Query, budget int) int {
	switch size := len(s.Value.Data); {
	case size > 0 && budget <= 0, size > smallValue && !q.Full:
		s.Value.Data, s.Partial = nil, true
	case q.Full && s.Value.IsSinglePage():
		value, _ := v.Element(key.DB, []byte(key.Name), s.Value, kv.SinglePageSub)
		s.Elements = []kv.Element{{Sub: kv.SinglePageSub, Value: value}}
	case q.NoRows, q.InPlace:
	case s.Value.Type != kv.String && s.Value.Bytes <= txn.SmallCollection && budget > 0:
		if all, more := page(v, key, s.Value, kv.Range{Hint: txn.SmallCollection}); !more {
			s.Elements = all
		}
	}
	s.Value.Packed = nil // A transaction counts the memory of Elements only.
	return len(s.Value.Data) + txn.ElementBytes(s.Elements...)
}

// page returns the first elements of a range: r.Hint at most, and one at least.
func page(v kv.View, key kv.Key, header kv.Value, r kv.Range) (page []kv.Element, more bool) {
	if isLookup(r) { // unlike a scan, a lookup skips tables by their filters
		value, ok := v.Element(key.DB, []byte(key.Name), header, r.From)
		if !ok {
			return nil, false
		}
		return []kv.Element{{Sub: slices.Clone(r.From), Value: append([]byte{}, value...)}}, false
	}
	size := 0
	page = make([]kv.Element, 0, min(int64(r.Hint), header.Len, 1024))
	v.Elements(key.DB, []byte(key.Name), header, r, func(sub, value []byte) bool {
		if more = len(page) >= max(r.Hint, 1) || size >= answerBytes; more {
			return false
		}
		both := slices.Concat(sub, value)
		e := kv.Element{Sub: both[:len(sub):len(sub)], Value: slices.Clip(both[len(sub):])}
		page, size = append(page, e), size+txn.ElementBytes(e)
		return true
	})
	return page, more
}

// isLookup says whether r.From is the only element that a range can hold.
func isLookup(r kv.Range) bool {
	rest, ok := bytes.CutPrefix(r.To, r.From)
	return ok && string(rest) == "\x00"
}

// hides says whether walks and counts leave out a key that has expired. They do not wait for a hold,
// since its owner may be walking. So the key stays for them until the hold ends.
func (v *View) hides(db uint8, name []byte, value kv.Value) bool {
	if !kv.Expired(value, v.clock) {
		return false
	}
	return v.txns.Empty() || kv.Expired(value, v.txns.HeldSince(kv.Key{DB: db, Name: string(name)}, v.clock))
}

// readMeetsLock says whether a read must wait for a transaction.
func (v *View) readMeetsLock(r Reader, s shard.ID, c kv.Command) bool {
	if v.txns.Empty() {
		return false
	}
	return slices.ContainsFunc(c.AllKeys(), func(key kv.Key) bool {
		return v.txns.Blocks(key, true) && lockedForReaders(&v.txns, &v.rows(r, s).rows, key, v.clock)
	})
}

// lockedForReaders also counts a shared lock once its key has expired, because the transaction
// may yet commit as if it had not.
func lockedForReaders(locks *txn.Table, stored *rows, key kv.Key, now int64) bool {
	state, expired := stored.state(key, now, false)
	expired = expired || locks.HoldsExpiredField(key, &state.Value, txn.Owner{}, now)
	return locks.Blocks(key, expired)
}
