package paging

import (
	"context"
	"errors"
	"sync"
	"time"

	"shardkv/internal/base/wake"
	"shardkv/internal/kv"
	"shardkv/internal/wire"
)

const retryPause = 100 * time.Millisecond

// Sink is a client's connection, while its commands are being executed.
type Sink interface {
	// Flush writes those of the replies so far that it has not written, and says whether there were any.
	// It overwrites the large ones in the slice, to free their memory.
	Flush(earlier []kv.Reply) bool
	// Begin is Flush before a paged reply. The next replies that the Sink is given have one in
	// the place of the paged one.
	Begin(earlier []kv.Reply)
	// Write writes a page, and waits while the client is behind. An error means that it is gone.
	Write(kv.Page) error
	// Abort closes the connection, since the reply cannot be completed.
	Abort()
}

type contextKey struct{}

// With returns a context whose commands may have paged replies.
func With(ctx context.Context, s Sink) context.Context {
	return context.WithValue(ctx, contextKey{}, s)
}

// From returns the Sink that a context carries, or nil.
func From(ctx context.Context) Sink {
	s, _ := ctx.Value(contextKey{}).(Sink)
	return s
}

// Reader reads the pages of one pin.
type Reader struct {
	service *Service
	node    string
	id      uint64
}

// Each calls fn for the pages in order, until the last or an error, and then releases the pin.
// Each page may take so long to fetch, and fn any time.
func (r *Reader) Each(ctx context.Context, timeout time.Duration, fn func(kv.Page) error) error {
	held, release := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() { r.renew(held) })
	defer func() {
		release()
		renewing.Wait()
		r.tell(context.WithoutCancel(ctx), opClose)
	}()
	for number := uint64(1); ; number++ {
		page, err := r.fetch(ctx, timeout, number)
		if err == nil {
			err = fn(page)
		}
		if err != nil || page.Last {
			return err
		}
	}
}

func (r *Reader) request(what op, number uint64) []byte {
	return wire.AppendUvarints([]byte{byte(what)}, r.id, number)
}

func (r *Reader) fetch(ctx context.Context, timeout time.Duration, number uint64) (kv.Page, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for ctx.Err() == nil {
		answer, err := r.service.ask(ctx, r.node, r.request(opPage, number))
		if err == nil {
			page := kv.ReadPage(answer)
			return page, answer.Close()
		} else if errors.Is(err, errLost) {
			return kv.Page{}, err
		}
		wake.Sleep(ctx, retryPause)
	}
	return kv.Page{}, ctx.Err()
}

func (r *Reader) renew(ctx context.Context) {
	for wake.Sleep(ctx, renewEvery) {
		r.tell(ctx, opRenew)
	}
}

// tell sends a request that may get lost: the next renewal follows, and an idle pin expires.
func (r *Reader) tell(ctx context.Context, what op) {
	ctx, cancel := context.WithTimeout(ctx, renewEvery)
	defer cancel()
	_, _ = r.service.ask(ctx, r.node, r.request(what, 0))
}
