package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"shardkv/node/config"
)

func TestAwaitNames(t *testing.T) {
	const never, soon = time.Hour, 7 * time.Second
	for _, c := range []struct {
		key                     string
		published, signal, took time.Duration
		lines                   int
		want                    string
	}{
		{"advertise.gossip", 0, never, 0, 0, "<nil>"},
		{"advertise.gossip", soon, never, soon, 1, "<nil>"},
		{"listen.peer", soon, never, soon, 1, "<nil>"},
		{"listen.client", never, never, 0, 0, "<nil>"},
		{"listen.http", never, never, 0, 0, "<nil>"},
		{"advertise.client", never, never, 0, 0, "<nil>"},
		{"advertise.gossip", never, soon, soon, 1, "advertise.gossip"},
		{"listen.gossip", never, never, resolveWithin, 1, `listen.gossip: "a.test" did not resolve within 1m0s (no such host)`},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg, err := config.Parse("f.toml", []byte(c.key+` = "a.test:9000"`), config.Host{Name: "a"})
			if err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			lookup := func(context.Context, string) ([]string, error) {
				if time.Since(start) < c.published {
					return nil, errors.New("no such host")
				}
				return []string{"127.0.0.1"}, nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), c.signal)
			defer cancel()
			var log strings.Builder
			err = awaitNames(ctx, cfg, lookup, slog.New(slog.NewTextHandler(&log, nil)))
			if !strings.HasPrefix(fmt.Sprint(err), c.want) || time.Since(start) != c.took || strings.Count(log.String(), "key="+c.key) != c.lines {
				t.Errorf("%+v: %v after %v, logged %q", c, err, time.Since(start), &log)
			}
		})
	}
}
