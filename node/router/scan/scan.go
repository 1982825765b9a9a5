// Package scan walks the keys of shards page by page, for SCAN, DBSIZE, KEYS, RANDOMKEY and
// the flushes. Each page is linearizable by itself. The text of an error is a whole error reply.
package scan

import (
	"context"
	"errors"
	"slices"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/shard"
	"shardkv/internal/txn"
	"shardkv/node/local/budget"
	"shardkv/node/router/deadline"
	"shardkv/node/router/delivery"
	"shardkv/node/router/walkscope"
)

const (
	// PageKeys is how many keys are asked for at a time: 4 MiB at most.
	PageKeys = 128

	scanBytes     = 4 << 20 // bytes of keys that one SCAN step returns
	scanCalls     = 256     // that one SCAN step makes
	scanGrowth    = 3       // keys that its next call looks at, for each that did not match
	aheadKeys     = 10_000  // asked for at a time from a leader that bounds their bytes
	surveyCount   = 1 << 17 // keys that the first call of a count walks
	countPageKeys = 10_000  // keys counted at a time
	walkers       = 16      // shards that are walked at a time
	sampleKeys    = 16
	maxWalks      = 32 // pages of all clients that are on their way
)

var (
	errCursor     = errors.New("ERR invalid cursor")
	errOverloaded = kv.NewError(kv.Unavailable, "TRYAGAIN this node is overloaded by commands that walk the keys")
)

// WalkFunc is router.Sender.Walk.
type WalkFunc func(ctx context.Context, node string, gid shard.GID, w group.Walk) (group.Page, error)

// Scanner walks the keyspace of a cluster.
type Scanner struct {
	dispatcher *delivery.Dispatcher
	shards     int
	timeout    time.Duration
	pages      *delivery.Service[group.Walk, group.Page]
	walks      chan struct{} // a token for each page on its way
}

// New returns a Scanner.
func New(d *delivery.Dispatcher, walk WalkFunc) *Scanner {
	return &Scanner{d, d.Shards(), d.Timeout(), delivery.NewService(d, walkProtocol{d, walk}), make(chan struct{}, maxWalks)}
}

// Scan is router.Router.ScanMatches.
func (s *Scanner) Scan(ctx context.Context, within walkscope.Shards, filter group.Walk, cursor uint64, count int) (next uint64, keys [][]byte, err error) {
	from := s.decodeCursor(cursor)
	if from >= s.endOffset() {
		return 0, nil, errCursor
	}
	timed := deadline.WithTimeout(ctx, s.timeout)
	defer timed.Stop()
	ctx = timed
	at, bytes, short := from, int64(0), false
	lease := budget.From(ctx)
	defer func() { lease.Shrink(bytes) }()
	// The runs that leaders have sent, by their start. Later steps ask again, to see later writes.
	fetched := map[offset]group.Page{}
	count = max(count, 1)
	maxSeen := max(count, filter.Limit)
	skipped := 0 // keys that did not match the pattern
	for calls := 0; at < s.endOffset(); {
		if !within.Has(at.shard()) {
			at = offsetAt(at.shard()+1, 0)
			continue
		}
		if run, ok := fetched[at]; ok {
			delete(fetched, at)
			keys = append(keys, run.Keys...)
			skipped += max(run.Num-len(run.Keys), 0)
			at = offsetBehind(run)
			continue
		}
		advanced := at.floor() > from
		// The fewer keys have matched, the more the next call looks at.
		wanted := min(max(count-len(keys), scanGrowth*skipped), maxSeen-len(keys)-skipped)
		if advanced && (short || len(keys) >= count || wanted <= 0 || bytes >= scanBytes || calls >= scanCalls) {
			break
		}
		w := group.Walk{
			Shard: at.shard(), Position: at.position(), Shards: s.shards, Limit: min(max(wanted, 1), aheadKeys),
			DB: filter.DB, Type: filter.Type, Pattern: filter.Pattern,
		}
		if w.Type != "" && calls > 0 { // the type may be rare
			w.Limit = max(w.Limit, PageKeys)
		}
		calls++
		runs, err := s.walkAhead(ctx, w)
		if err != nil {
			if !advanced || len(keys) == 0 {
				return 0, nil, err
			}
			break // what was found is worth more; the next step meets the fault again
		}
		var size int64
		for _, run := range runs {
			fetched[max(offsetAt(run.First, 0), at)] = run
			size += keyBytes(run.Keys)
		}
		if short = !lease.TryGrow(size); short { // a step may end early, so it need not wait
			lease.Charge(size)
		}
		bytes += size
	}
	if within != nil { // During a move, a group's runs include shards that it no longer owns.
		keys = slices.DeleteFunc(keys, func(key []byte) bool { return !within.Has(s.dispatcher.Keys().Of(key)) })
	}
	next, keys = s.endStep(from, at, keys, count)
	return next, keys, nil
}

// endStep returns the cursor and the keys of a step that has found keys between two offsets.
func (s *Scanner) endStep(from, to offset, keys [][]byte, count int) (uint64, [][]byte) {
	for _, surplus := range keys[min(count, len(keys)):] {
		if at := s.keyOffset(surplus); at.floor() > from {
			to = at
			break
		}
	}
	if to == s.endOffset() {
		return 0, keys
	}
	for len(keys) > 0 && s.keyOffset(keys[len(keys)-1]) >= to.floor() {
		keys = keys[:len(keys)-1] // the next step returns it
	}
	return s.encodeCursor(to.floor()), keys
}

// offsetBehind returns where a scan goes on after a run.
func offsetBehind(run group.Page) offset {
	if run.Done {
		return offsetAt(run.Last+1, 0)
	}
	return offsetAt(run.Last, run.Next)
}

// keyBytes returns the memory of keys.
func keyBytes(keys [][]byte) (n int64) {
	const slice = 24
	for _, key := range keys {
		n += int64(len(key) + slice)
	}
	return n
}

// walk asks for one page until it is answered or the time is up. Behind a large transaction that
// advances, it gets more time, and so does the SCAN or the transaction that it belongs to.
func (s *Scanner) walk(ctx context.Context, w group.Walk) (group.Page, error) {
	timed := deadline.WithTimeout(ctx, s.timeout)
	defer timed.Stop()
	var ahead deadline.Ahead
	for {
		page, err := s.ask(timed, w)
		switch {
		case timed.Err() != nil && err != nil && ahead.Waited() > 0:
			return group.Page{}, txn.ErrBehind
		case page.Code != machine.Locked:
			return page, err
		case ahead.Observe(page.Num):
			deadline.ProgressAll(timed, txn.CopyTimeouts)
		}
		wake.Sleep(timed, ahead.Pause())
	}
}

// ask returns a page, or the refusal that a large transaction causes.
func (s *Scanner) ask(ctx context.Context, w group.Walk) (group.Page, error) {
	select {
	case s.walks <- struct{}{}:
		defer func() { <-s.walks }()
	case <-ctx.Done():
		return group.Page{}, errOverloaded
	}
	out := s.pages.Deliver(ctx, delivery.Request[group.Walk]{Body: w, Shard: w.Shard, Alone: true})[0]
	if out.Answer.Code == machine.Unconfirmed {
		return group.Page{}, txn.ErrUnconfirmed
	}
	if !out.Final || out.Answer.Code != machine.OK && out.Answer.Code != machine.Locked {
		return group.Page{}, out.Why.Err()
	}
	return out.Answer, nil
}

// walkProtocol is the delivery.Protocol of walks, each of which travels alone.
type walkProtocol struct {
	dispatcher *delivery.Dispatcher
	walk       WalkFunc
}

func (p walkProtocol) Send(ctx context.Context, node string, gid shard.GID, walks []delivery.Request[group.Walk]) ([]group.Page, error) {
	page, err := p.walk(ctx, node, gid, walks[0].Body)
	return []group.Page{page}, err
}

func (p walkProtocol) Judge(r delivery.Request[group.Walk], from shard.GID, page group.Page) (delivery.Reason, bool) {
	p.dispatcher.Learn(r.Shard, page.Code, from, page.Ask)
	why := delivery.ReasonOf(page.Code, from, r.Shard)
	return why, page.Code == machine.OK || page.Code == machine.Unconfirmed || page.Code == machine.Locked && page.Num > 0 || why.Cause == delivery.Misrouted
}
