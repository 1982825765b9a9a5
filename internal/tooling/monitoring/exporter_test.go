//go:build monitoring

package monitoring

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// Summed over the nodes, the exporter's figures count everything once.
func TestRedisExporter(t *testing.T) {
	c := startCluster(t)
	workload(t, c.Nodes[0])
	exporter := startServer(t, "prometheus-redis-exporter", "--redis.addr=rediss://"+c.Nodes[0].Client, "--tls-ca-cert-file="+c.CAFile())
	want := map[string]float64{
		"redis_up":                                      3,
		"redis_keyspace_hits_total":                     4,
		"redis_keyspace_misses_total":                   4, // `feed create` has looked for its stream.
		"redis_expired_keys_total":                      2,
		`redis_commands_total{cmd="hget"}`:              2,
		`redis_commands_failed_calls_total{cmd="incr"}`: 1,
	}
	must(t, harness.Await(bound, func(ctx context.Context) error {
		sums := map[string]float64{}
		for _, n := range c.Nodes {
			page, err := fetch(ctx, exporter+"/scrape?target=rediss://"+n.Client)
			if err != nil {
				return err
			}
			for line := range strings.Lines(string(page)) {
				series, text, _ := strings.Cut(strings.TrimSpace(line), " ")
				if value, err := strconv.ParseFloat(text, 64); err == nil {
					sums[series] += value
				}
			}
		}
		for series, value := range want {
			if sums[series] != value {
				return fmt.Errorf("%s is %v, want %v", series, sums[series], value)
			}
		}
		for _, series := range []string{"redis_slowlog_length", "redis_slowlog_last_id", `redis_commands_duration_seconds_total{cmd="set"}`, `redis_db_keys{db="db0"}`} {
			if sums[series] <= 0 {
				return fmt.Errorf("%s is missing or 0", series)
			}
		}
		return nil
	}))
}
