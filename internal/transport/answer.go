package transport

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"shardkv/internal/base/workers"
	"shardkv/internal/wire"
)

// answerer is the serving side of one long-lived stream.
type answerer struct {
	t     *Transport
	from  string
	out   *outbox
	slots chan struct{}
	work  *workers.Pool[question]
	wg    sync.WaitGroup
	times deadlines
}

// question is one request of a peer.
type question struct {
	ctx    context.Context
	number uint64
	kind   Kind
	req    []byte
	expiry uint64 // see answerer.now; 0 is none
}

// serveAsks runs a handler for each request of a peer, side by side unless it is quick, and
// sends the answers as they come.
func (t *Transport) serveAsks(conn *namedConn, opened time.Time) {
	ctx, cancel := context.WithCancel(context.Background())
	defer context.AfterFunc(t.ctx, func() { conn.Close() })()
	stream := newFrames(conn)
	a := &answerer{
		t: t, from: conn.remote.node, out: newOutbox(stream.send),
		slots: make(chan struct{}, MaxInFlight), times: deadlines{parent: ctx, opened: opened},
	}
	a.work = workers.New(a.answerInSlot, a.wg.Go, ctx.Done())
	a.wg.Go(func() {
		if err := a.out.run(ctx.Done()); err != nil {
			a.out.close(err) // handlers that still run need not wait for room
			cancel()
			conn.Close()
		}
	})
	if err := a.read(ctx, stream); errors.Is(err, errFrame) {
		t.warnings.warn("asks "+a.from, "connection of requests broke", fmt.Errorf("node %s: %w", a.from, err))
	}
	cancel()
	a.out.close(ErrClosed)
	conn.Close()
	a.wg.Wait()
}

func (a *answerer) read(ctx context.Context, stream *frames) error {
	for {
		in, err := stream.receive()
		if err != nil {
			return err
		}
		r := wire.NewReader(in)
		for r.Len() > 0 {
			number, k, ms, req := r.Uvarint(), Kind(r.Byte()), r.Uvarint(), r.Bytes()
			expiry := r.Uvarint()
			if r.Err() != nil {
				return fmt.Errorf("%w: %w", errFrame, r.Err())
			}
			if a.t.handlers.quick[k].Load() {
				a.answer(question{ctx, number, k, req, expiry})
				continue
			}
			select {
			case a.slots <- struct{}{}:
			case <-ctx.Done():
				return ctx.Err()
			}
			a.work.Go(question{a.times.context(ms), number, k, req, expiry})
		}
	}
}

// answerInSlot answers a question for which a slot was taken.
func (a *answerer) answerInSlot(q question) {
	a.answer(q)
	<-a.slots
}

// now returns the age of the connection in milliseconds.
func (a *answerer) now() uint64 { return uint64(time.Since(a.times.opened).Milliseconds()) }

// answer runs the handler, unless the request has expired, and queues the answer.
func (a *answerer) answer(q question) {
	st := statusExpired
	var body []byte
	if q.expiry == 0 || a.now() < q.expiry {
		st, body = a.t.serve(q.ctx, a.from, q.kind, q.req)
	}
	_, err := a.out.put(len(body)+frameOverhead, true, func(b []byte, _ uint64) []byte {
		b = binary.AppendUvarint(b, q.number)
		b = append(b, byte(st))
		b = wire.AppendBytes(b, body)
		return binary.AppendUvarint(b, a.now())
	})
	if err != nil && !errors.Is(err, ErrClosed) {
		a.t.warnings.warn("answer", "answer lost with its stream", err)
	}
}

// deadlines gives handlers contexts that many of them share: one for each step
// of time, since a timer and a context for each request cost as much as its way
// through the network.
type deadlines struct {
	parent context.Context
	opened time.Time
	open   map[time.Duration]context.Context // by step
}

// context returns one that ends no sooner than ms from now and at most a step
// later. It is called by one goroutine. Steps count from the opening of the
// stream, so that a jump of the wall clock moves none.
func (d *deadlines) context(ms uint64) context.Context {
	left := time.Duration(min(ms, uint64(maxDeadline/time.Millisecond))) * time.Millisecond
	if ms == 0 {
		left = defaultDeadline
	}
	step := (time.Since(d.opened)+left)/deadlineStep + 1
	if ctx, ok := d.open[step]; ok {
		return ctx
	}
	for s, ctx := range d.open {
		if ctx.Err() != nil {
			delete(d.open, s)
		}
	}
	if d.open == nil {
		d.open = make(map[time.Duration]context.Context)
	}
	// Its timer, or the end of the stream, cancels it.
	ctx, cancel := context.WithDeadline(d.parent, d.opened.Add(step*deadlineStep))
	context.AfterFunc(ctx, cancel)
	d.open[step] = ctx
	return ctx
}
