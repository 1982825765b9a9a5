//go:build e2e

package e2e

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// If this fails, a subscriber misses events of a large transaction, and is not told.
func TestTooManyEventsDisconnect(t *testing.T) {
	t.Parallel()
	n := emptyNode(t, 4, 1)
	repliesTo(t, n, "CONFIG SET notify-keyspace-events EA")
	client := redis.NewClient(&redis.Options{Addr: n.Client, MaxRetries: -1, ReadTimeout: time.Minute})
	defer client.Close()
	subscriber := client.Subscribe(t.Context(), "__keyevent@0__:append")
	defer subscriber.Close()
	_, err := subscriber.ReceiveTimeout(t.Context(), time.Minute)
	must(t, err)
	const script = "for i = 1, ARGV[1] do redis.call('SET', KEYS[1], 'v', 'EX', 99) end redis.call('APPEND', KEYS[1], 'v') return redis.call('DEL', KEYS[1])"
	must(t, client.Eval(t.Context(), script, []string{"k"}, 32766).Err()) // 65,534 events
	_, err = subscriber.ReceiveTimeout(t.Context(), time.Minute)
	must(t, err)
	must(t, client.Eval(t.Context(), script, []string{"k"}, 33000).Err())
	if got, err := subscriber.ReceiveTimeout(t.Context(), 20*time.Second); !errors.Is(err, io.EOF) {
		t.Fatalf("got %v, %v; want a closed connection", got, err)
	}
}
