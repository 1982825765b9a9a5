package rediscopy

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"shardkv/internal/base/glob"
)

const (
	maxChangedBytes = 32 << 20
	nameOverhead    = 64 // bytes that a name takes in a map
)

var (
	errOverflow = errors.New("the source changes faster than it is copied")
	errFlushed  = errors.New("the source has been flushed")
)

// tracker collects the names of changed keys from every primary, by CLIENT TRACKING in
// broadcast mode. After its first error it is of no more use, as names may be missing.
type tracker struct {
	filter  glob.Filter
	pools   []*redis.Client
	subs    []*redis.PubSub
	pongs   chan struct{}
	readers sync.WaitGroup
	ctx     context.Context // ends with that error
	fail    context.CancelCauseFunc

	mu    sync.Mutex
	names map[string]struct{}
	bytes int
}

func track(ctx context.Context, s *server, nodes survey, filter glob.Filter) (*tracker, error) {
	t := &tracker{filter: filter, pongs: make(chan struct{}, len(nodes)), names: map[string]struct{}{}}
	t.ctx, t.fail = context.WithCancelCause(ctx)
	for addr := range nodes {
		if err := t.subscribe(ctx, s, addr); err != nil {
			t.close()
			if err = s.wrap(err); refused(err) {
				err = fmt.Errorf("%w; --follow needs Redis 6 or later, and a user with +client|id +client|tracking +subscribe &__redis__:invalidate", err)
			}
			return nil, err
		}
	}
	return t, nil
}

// subscribe has a connection redirect its invalidations to itself, so that tracking
// cannot end unless the subscription does.
func (t *tracker) subscribe(ctx context.Context, s *server, addr string) error {
	o := s.options(addr, noLimit).Simple()
	o.OnConnect = func(ctx context.Context, conn *redis.Conn) error {
		id, err := conn.ClientID(ctx).Result()
		if err == nil {
			err = conn.Do(ctx, "client", "tracking", "on", "redirect", id, "bcast").Err()
		}
		if err != nil {
			return err
		}
		return s.requireSameProcess(ctx, conn, addr)
	}
	pool := redis.NewClient(o)
	sub := pool.Subscribe(ctx)
	t.pools, t.subs = append(t.pools, pool), append(t.subs, sub)
	if err := sub.Subscribe(ctx, "__redis__:invalidate"); err != nil {
		return err
	}
	if _, err := sub.ReceiveTimeout(ctx, defaultTimeout); err != nil {
		return err
	}
	t.readers.Go(func() { t.fail(t.receive(s, sub)) })
	return nil
}

// receive must not go on after an error, since the library would reconnect.
func (t *tracker) receive(s *server, sub *redis.PubSub) error {
	for t.ctx.Err() == nil {
		reply, err := sub.Receive(t.ctx)
		switch reply := reply.(type) {
		case *redis.Message:
			t.add(reply.PayloadSlice...)
		case *redis.Pong:
			select {
			case t.pongs <- struct{}{}:
			default:
			}
		}
		if err != nil && strings.HasSuffix(err.Error(), "payload: <nil>") { // the library knows no such message
			return errFlushed
		} else if err != nil {
			return s.wrap(err)
		}
	}
	return nil
}

func (t *tracker) add(names ...string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range names {
		if _, ok := t.names[name]; ok || !t.filter.Keeps([]byte(name)) {
			continue
		}
		if t.bytes += len(name) + nameOverhead; t.bytes > maxChangedBytes {
			t.fail(errOverflow)
			return
		}
		t.names[name] = struct{}{}
	}
}

func (t *tracker) halfFull() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytes > maxChangedBytes/2
}

func (t *tracker) err() error { return context.Cause(t.ctx) }

// take returns and forgets the keys that have changed before the call. A server sends
// invalidations before it acknowledges their write, so they precede the reply to a PING.
func (t *tracker) take() ([]string, error) {
	timeout := time.AfterFunc(defaultTimeout, func() { t.fail(errors.New("the source does not answer")) })
	defer timeout.Stop()
	for _, sub := range t.subs {
		if err := sub.Ping(t.ctx); err != nil {
			t.fail(fmt.Errorf("the connection to the source is lost: %s", printable(err.Error())))
		}
	}
	for range t.subs {
		select {
		case <-t.pongs:
		case <-t.ctx.Done():
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	names := slices.Collect(maps.Keys(t.names))
	t.names, t.bytes = map[string]struct{}{}, 0
	return names, t.err()
}

func (t *tracker) close() {
	t.fail(nil)
	for i, sub := range t.subs {
		sub.Close()
		t.pools[i].Close()
	}
	t.readers.Wait()
}
