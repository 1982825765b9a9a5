package router

import (
	"context"
	"errors"
	"time"

	"shardkv/group"
	"shardkv/group/machine"
)

var errCursor = errors.New("ERR invalid cursor")

// Scan returns keys from cursor on, about count of them, and the cursor that
// continues, 0 at the end. There may be none though it is not the end. The
// text of an error is a whole error reply.
func (r *Router) Scan(ctx context.Context, cursor uint64, count int) (next uint64, keys [][]byte, err error) {
	return r.ScanDB(ctx, 0, "", cursor, count)
}

// ScanDB is Scan for any database, and for keys of one type unless keyType is empty.
func (r *Router) ScanDB(ctx context.Context, db uint8, keyType string, cursor uint64, count int) (next uint64, keys [][]byte, err error) {
	from := r.decodeCursor(cursor)
	if from >= r.endOffset() {
		return 0, nil, errCursor
	}
	at, deadline, bytes := from, time.Now().Add(r.cfg.Timeout), 0
	for pages := 0; ; pages++ {
		advanced := at.floor() > from
		if advanced && (len(keys) >= count || bytes >= scanBytes || pages >= scanPages) {
			break
		}
		limit := min(max(count-len(keys), 1), scanPageKeys)
		p, err := r.walk(ctx, deadline, group.Walk{Shard: at.shard(), Position: at.position(), Limit: limit, DB: db, Type: keyType})
		if err != nil {
			if !advanced || len(keys) == 0 {
				return 0, nil, err
			}
			break // what was found is worth more; the next step meets the fault again
		}
		for _, key := range p.Keys {
			bytes += len(key)
		}
		keys = append(keys, p.Keys...)
		if p.Done {
			at = offsetAt(at.shard()+1, 0)
		} else {
			at = offsetAt(at.shard(), p.Next)
		}
		if at == r.endOffset() {
			return 0, keys, nil
		}
	}
	for len(keys) > 0 && r.keyOffset(keys[len(keys)-1]) >= at.floor() {
		keys = keys[:len(keys)-1] // the next step returns it
	}
	return r.encodeCursor(at.floor()), keys, nil
}

// walk asks for one page until it is answered or the time is up.
func (r *Router) walk(ctx context.Context, deadline time.Time, w group.Walk) (group.Page, error) {
	for attempts := 1; ; attempts++ {
		changed := r.cfg.Table.Changed()
		p, why, ok := r.walkOnce(ctx, w)
		if ok {
			return p, nil
		}
		pause := min(pauseAfter(attempts), time.Until(deadline))
		if why.kind == misrouted || pause <= 0 {
			return group.Page{}, errors.New(why.text())
		}
		select {
		case <-time.After(pause):
		case <-changed:
		case <-ctx.Done():
			return group.Page{}, errors.New(why.text())
		case <-r.ctx.Done():
			return group.Page{}, errors.New(textClosing)
		}
	}
}

func (r *Router) walkOnce(ctx context.Context, w group.Walk) (group.Page, reason, bool) {
	gid := r.serving(w.Shard)
	if gid == 0 {
		return group.Page{}, reason{noOwner, 0, w.Shard}, false
	}
	node, _ := r.cfg.Table.Leader(gid)
	if node == "" {
		r.search(w.Shard, gid)
		return group.Page{}, reason{noLeader, gid, w.Shard}, false
	}
	ctx, cancel := context.WithTimeout(ctx, min(attemptTimeout, r.cfg.Timeout))
	defer cancel()
	p, err := r.cfg.Sender.Walk(ctx, node, gid, w)
	if err != nil {
		why, _ := r.outbox(gid).failed(ctx, node, err)
		why.shard = w.Shard
		return group.Page{}, why, false
	}
	if r.turnedAway(w.Shard, p.Code, gid, p.Ask) {
		r.cfg.Table.Stale(gid)
	}
	if p.Code != machine.OK {
		return p, reasonOf(p.Code, gid, w.Shard), false
	}
	return p, reason{}, true
}
