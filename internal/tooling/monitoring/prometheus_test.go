//go:build monitoring

package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

const (
	alertsFile    = "../../../deploy/monitoring/alerts.yml"
	dashboardFile = "../../../deploy/monitoring/dashboard.json"
)

func TestAlertRules(t *testing.T) {
	for _, args := range [][]string{{"check", "rules", alertsFile}, {"test", "rules", "testdata/alerts_test.yml"}} {
		if out, err := exec.Command("promtool", args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}

// A query with a wrong metric or label is valid and returns nothing, so each must return data.
func TestEveryQueryFindsData(t *testing.T) {
	c := startCluster(t)
	server := startPrometheus(t, c)
	awaitData(t, server, "min(count_over_time(shardkv_config_number[1m])) > 1 and sum(up) == 3")
	workload(t, c.Nodes[0])
	if _, errs, status := c.Nodes[0].CLI(bound, "backup", "create", t.TempDir()); status != 0 {
		t.Fatal(errs)
	}
	for _, query := range dashboardQueries(t) {
		awaitData(t, server, query)
	}
	if _, errs, status := c.Nodes[0].CLI(bound, "standby", "demote", "--discard"); status != 0 {
		t.Fatal(errs)
	}
	for _, query := range alertQueries(t, server) {
		awaitData(t, server, query)
	}
	awaitData(t, server, `absent(ALERTS{severity="critical"})`)

	must(t, c.Nodes[1].Kill())
	must(t, c.Nodes[2].Kill())
	awaitData(t, server, `count(ALERTS{alertname="ShardkvNodeDown"}) == 2`)
	awaitData(t, server, `ALERTS{alertname="ShardkvNoLeader",group="1"}`)

	must(t, c.Nodes[0].Kill())
	awaitData(t, server, `ALERTS{alertname="ShardkvClusterDown"} and on (job) ALERTS{alertname="ShardkvNoLeader",group="1"}`)
}

func startPrometheus(t *testing.T, c *harness.Cluster) string {
	rules, err := filepath.Abs(alertsFile)
	must(t, err)
	file := filepath.Join(t.TempDir(), "prometheus.yml")
	must(t, os.WriteFile(file, fmt.Appendf(nil, `
global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs:
  - job_name: shardkv
    scheme: https
    tls_config: {ca_file: %q}
    static_configs: [{targets: [%q, %q, %q]}]
`, rules, c.CAFile(), c.Nodes[0].HTTP, c.Nodes[1].HTTP, c.Nodes[2].HTTP), 0o644))
	return startServer(t, "prometheus", "--config.file="+file, "--storage.tsdb.path="+t.TempDir(), "--log.level=error")
}

// awaitData waits until a query returns a number.
func awaitData(t *testing.T, server, query string) {
	t.Helper()
	must(t, harness.Await(bound, func(ctx context.Context) error {
		body, err := fetch(ctx, server+"/api/v1/query?query="+url.QueryEscape(query))
		if err != nil {
			return fmt.Errorf("%s: %w", query, err)
		}
		var reply struct {
			Data struct{ Result []struct{ Value [2]any } }
		}
		must(t, json.Unmarshal(body, &reply))
		for _, sample := range reply.Data.Result {
			if sample.Value[1] != "NaN" {
				return nil
			}
		}
		return fmt.Errorf("no data for %s", query)
	}))
}

// dashboardQueries returns those of panels and variables, filled in as Grafana would.
func dashboardQueries(t *testing.T) (queries []string) {
	text, err := os.ReadFile(dashboardFile)
	must(t, err)
	var dashboard struct {
		Panels     []struct{ Targets []struct{ Expr string } }
		Templating struct {
			List []struct{ Type, Query string }
		}
	}
	fill := strings.NewReplacer("$job", "shardkv", "$instance", ".*", "$__rate_interval", "5m")
	must(t, json.Unmarshal([]byte(fill.Replace(string(text))), &dashboard))
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, target.Expr)
		}
	}
	if len(queries) == 0 {
		t.Fatal("the dashboard has no queries")
	}
	labelValues := regexp.MustCompile(`^label_values\((.*), (\w+)\)$`)
	for _, variable := range dashboard.Templating.List {
		if variable.Type == "query" {
			queries = append(queries, labelValues.ReplaceAllString(variable.Query, "count by ($2) ($1)"))
		}
	}
	return queries
}

// alertQueries returns the loaded rules without their thresholds and offsets, which a
// healthy and young cluster does not reach. Of a rule that fires on what is missing,
// it returns each selector.
func alertQueries(t *testing.T, server string) (queries []string) {
	body, err := fetch(t.Context(), server+"/api/v1/rules")
	must(t, err)
	var reply struct {
		Data struct {
			Groups []struct {
				Rules []struct{ Query, LastError string }
			}
		}
	}
	must(t, json.Unmarshal(body, &reply))
	conditions := regexp.MustCompile(` (==|<|>) [\d.]+| offset \w+`)
	selectors := regexp.MustCompile(`\b(up\b|shardkv_\w+)({.*?})?`)
	for _, rule := range reply.Data.Groups[0].Rules {
		if rule.LastError != "" {
			t.Errorf("%s: %s", rule.Query, rule.LastError)
		}
		if strings.Contains(rule.Query, " unless ") {
			queries = append(queries, selectors.FindAllString(rule.Query, -1)...)
			continue
		}
		query := conditions.ReplaceAllString(rule.Query, "")
		// Without its offset, a rule that fires on a rise compares a value with itself.
		queries = append(queries, strings.ReplaceAll(query, ") > ", ") >= "))
	}
	return queries
}
