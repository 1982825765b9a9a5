package execute

import (
	"context"

	"shardkv/internal/kv"
	"shardkv/node/redis/clientio"
	"shardkv/node/router/paging"
)

// pageWriter is the paging.Sink of a connection. It writes while the Backend is still executing
// the commands of one call.
type pageWriter struct {
	conn     *conn
	ctx      context.Context // carries it
	cmds     []kv.Command    // of the call
	answered int             // commands of the call whose replies it has written
	kind     kv.Kind         // of the aggregate that the pages fill
}

func newPageWriter(c *conn) *pageWriter {
	w := &pageWriter{conn: c}
	w.ctx = paging.With(c.session.ctx, w)
	return w
}

func (w *pageWriter) Flush(earlier []kv.Reply) bool {
	c, unwritten := w.conn, earlier[w.answered:]
	if len(unwritten) == 0 {
		return false
	}
	if c.session.watching {
		c.session.endWatch()
		defer c.session.beginWatch(true)
	}
	cmds := w.cmds[w.answered:len(earlier)]
	c.invalidate(cmds, unwritten)
	c.poller.Observe(cmds, unwritten)
	c.answer(unwritten...)
	if c.io.Writer.Err() != nil {
		c.session.hangUp()
	}
	w.answered = len(earlier)
	for i, p := range unwritten {
		if p.Kind != kv.Error && p.Footprint() >= clientio.LargeReply {
			unwritten[i] = kv.ReplyOK
		}
	}
	return true
}

func (w *pageWriter) Begin(earlier []kv.Reply) {
	w.conn.session.endWatch() // From here on, a failed write shows a hang-up.
	w.Flush(earlier)
	w.answered++
}

func (w *pageWriter) Write(page kv.Page) error {
	if w.conn.replies != replyOn {
		return nil
	}
	out, work, size := w.conn.io.Writer, w.conn.io.Account.Work(), int64(kv.ArrayOf(page.Items...).Footprint())
	size = max(size-work.Held(), 0) // The read that made the page may have taken its memory.
	work.Charge(size)
	defer work.Shrink(size)
	if page.Head != nil {
		w.kind = out.Begin(*page.Head, int(page.Len))
	}
	if w.kind == kv.Bulk {
		out.Pieces(page.Items, page.Last)
	} else {
		out.Items(w.kind, page.Items)
	}
	return out.Err()
}

func (w *pageWriter) Abort() {
	w.conn.io.Abort()
	w.conn.session.hangUp()
}
