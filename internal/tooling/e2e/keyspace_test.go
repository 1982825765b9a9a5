//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

func TestInfoCountsExpiringKeys(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	client := dial(t, three(t, 1, 2).Nodes[0])
	pipe := client.Pipeline()
	for i := range 1500 {
		pipe.Set(t.Context(), fmt.Sprint("k", i), "v", time.Duration(i%3)*time.Hour)
	}
	_, err := pipe.Exec(t.Context())
	must(t, err)
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		text, ttl := client.Info(ctx, "keyspace").Val(), 0
		_, err := fmt.Sscanf(text, "# Keyspace\ndb0:keys=1500,expires=1000,avg_ttl=%d", &ttl)
		if mean := time.Duration(ttl) * time.Millisecond; err != nil || mean < 89*time.Minute || mean > 91*time.Minute {
			return fmt.Errorf("INFO says %q", text)
		}
		return nil
	}))
}
