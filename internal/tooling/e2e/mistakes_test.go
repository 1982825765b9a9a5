//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
	"shardkv/node/api"
)

// awaitLines waits until a node's status has just the problems and warnings that hold these texts.
func awaitLines(t *testing.T, n *harness.Node, problems, warnings []string) {
	t.Helper()
	match := func(lines, texts []string) bool {
		for i := range min(len(lines), len(texts)) {
			if !strings.Contains(lines[i], texts[i]) {
				return false
			}
		}
		return lines != nil && len(lines) == len(texts)
	}
	must(t, harness.Await(leaderBound, func(ctx context.Context) error {
		s, err := n.Status(ctx)
		if err == nil && (!match(s.Problems, problems) || !match(s.Warnings, warnings)) {
			err = fmt.Errorf("problems %q and warnings %q, want %q and %q", s.Problems, s.Warnings, problems, warnings)
		}
		return err
	}))
}

func TestReloadKeepsAuthentication(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 3, GroupReplicas: 3, Password: "hunter0"}, harness.Three(1)...)
	must(t, c.Start())
	must(t, c.AwaitServing(6*formBound))
	other, n := c.Nodes[0], c.Nodes[2]
	wantMetric := func(want float64) {
		t.Helper()
		if got, err := n.Metric(t.Context(), "shardkv_config_last_reload_successful"); got != want || err != nil {
			t.Errorf("the metric is %v, %v; want %v", got, err, want)
		}
	}
	wantMetric(1)
	whole, err := os.ReadFile(n.File)
	must(t, err)
	cut, _, _ := strings.Cut(string(whole), "[client]")
	for _, text := range []string{"", cut} {
		must(t, os.WriteFile(n.File, []byte(text), 0o644))
		if err := n.Hangup(); !strings.Contains(fmt.Sprint(err), "authentication off") {
			t.Errorf("reload of %q: %v", text, err)
		}
	}
	if _, _, err := (&harness.Client{Addr: n.Client}).Do("GET", "k"); !strings.Contains(fmt.Sprint(err), "NOAUTH") {
		t.Errorf("without a password: %v", err)
	}
	wantMetric(0)
	awaitLines(t, other, []string{"the last reload of " + n.Name + " failed"}, nil)

	must(t, os.WriteFile(n.File+".passwords", []byte("// old\nhunter1\n"), 0o600))
	n.Extra = fmt.Sprintf("[[users]]\nname = 'app'\naccess = 'read'\npasswords_file = %q\n[storage]\nmin_free = '1%%'\n", n.File+".passwords")
	must(t, n.Reload())
	wantMetric(1)
	awaitLines(t, other, nil, []string{
		"different users, rights or passwords (a, b | c)",
		n.Name + " has changes that a reload does not apply: restart it for [storage]",
		"line 1 looks like a comment",
	})
	expectCLI(t, other, 0, "all is well, 3 warnings\n  warning: the nodes' files", "status", "--check")
}

// The container image's file asks for one voter.
func TestThreeNodesWithOneVoter(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 1, GroupReplicas: 1}, harness.Three(1)...)
	must(t, c.Start())
	must(t, c.AwaitServing(6*formBound))
	awaitLines(t, c.Nodes[0], nil, []string{"cluster.ctrler_replicas = 3", "cluster.group_replicas = 3"})
	expectCLI(t, c.Nodes[0], 0, "group 1 is set to 1 voter", "status", "--check")
}

func TestRetireTheLastHostOfAGroup(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	specs := harness.Three(1)
	for _, name := range []string{"d", "e", "f"} {
		specs = append(specs, harness.Spec{Name: name, Groups: []int{4}})
	}
	c := newCluster(t, harness.Settings{Shards: 4, CtrlerReplicas: 3, GroupReplicas: 3}, specs...)
	must(t, c.Start())
	n := c.Nodes[0]
	must(t, harness.Await(2*leaderBound, func(ctx context.Context) error {
		var config api.Config
		if err := n.Get(ctx, "/v1/config", &config); err != nil || len(config.Groups) < 2 {
			return fmt.Errorf("config %+v, %v", config, err)
		}
		return n.Serving(ctx)
	}))
	cli(t, n, 0, "group", "leave", "4", "--wait")
	remove := func(name string) {
		_, err := c.Node(name).Stop()
		must(t, err)
		if _, errs, status := n.CLI(api.LeaveBudget, "node", "remove", name); status != 0 || errs != "" {
			t.Errorf("node remove %s: exit status %d: %s", name, status, errs)
		}
	}
	remove("d")
	remove("e")
	awaitLines(t, n, []string{"to retire it, stop f and run `shardkv node remove f`"}, nil)
	expectCLI(t, n, 1, "stop it and run this command again", "node", "remove", "f")
	expectCLI(t, c.Node("f"), 1, "stop this node, then run `shardkv node remove f`", "node", "leave")
	remove("f")
	awaitLines(t, n, nil, nil)
}
