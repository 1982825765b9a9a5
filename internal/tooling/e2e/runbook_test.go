//go:build e2e

package e2e

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"shardkv/internal/tooling/harness"
)

// runbook runs against a node every `shardkv` command in the code blocks of one
// section of docs/operations.md, and returns their output. A command must exit
// with 0, or with 1 if its comment says "exits 1". pairs are the section's example
// arguments, each followed by what the test uses in its place.
func runbook(t *testing.T, n *harness.Node, heading string, pairs ...string) (output string) {
	t.Helper()
	return runPage(t, n, "operations.md", heading, pairs...)
}

// runPage is runbook for any page of the manual. It also sends the commands given to `redis-cli -p 7379`.
func runPage(t *testing.T, n *harness.Node, name, heading string, pairs ...string) (output string) {
	t.Helper()
	page, err := os.ReadFile("../../../docs/" + name)
	must(t, err)
	section := regexp.MustCompile(`(?s)\n##+ ` + regexp.QuoteMeta(heading) + `(\n.*?)(\n##|$)`).FindSubmatch(page)
	if section == nil {
		t.Fatalf("docs/%s has no section %q", name, heading)
	}
	lines := regexp.MustCompile(`(?m)^ *(?:\$ )?(?:shardkv|redis-cli -p 7379) ([^#\n]*)(.*)$`).FindAllStringSubmatch(string(section[1]), -1)
	if len(lines) == 0 {
		t.Fatalf("section %q has no commands", heading)
	}
	actual := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		actual[pairs[i]] = pairs[i+1]
	}
	for _, line := range lines {
		if strings.HasPrefix(line[0], "redis-cli") {
			repliesTo(t, n, line[1])
			continue
		}
		args, want := strings.Fields(line[1]), 0
		for i, arg := range args {
			args[i] = strings.Trim(arg, "'")
			if to, ok := actual[arg]; ok {
				args[i] = to
			}
		}
		if strings.Contains(line[2], "exits 1") {
			want = 1
		}
		stdout, stderr, status := n.CLI(12*formBound, args...)
		if output += stdout + stderr; status != want {
			t.Fatalf("shardkv %s exits with %d, want %d:\n%s", strings.Join(args, " "), status, want, output)
		}
	}
	return output
}

// TestAutoRunbook follows the sections on automatic roles, and tries the commands that they replace.
func TestAutoRunbook(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	c := newCluster(t, harness.Settings{Shards: 16, CtrlerReplicas: 3, GroupReplicas: 3}, harness.Automatic(4)...)
	must(t, c.Start())
	a := c.Nodes[0]
	rest := func() {
		t.Helper()
		must(t, harness.Await(3*time.Minute, func(ctx context.Context) error { _, err := c.AtRest(ctx); return err }))
	}
	rest()
	runbook(t, a, "Pause the planner")
	expectCLI(t, a, 1, "run `shardkv node drain a`", "node", "leave")
	expectCLI(t, a, 1, "run `shardkv node drain d`", "node", "remove", "d")
	expectCLI(t, a, 0, "gossip.join names a", "node", "drain", "a", "--dry-run")
	expectCLI(t, a, 0, "retired for good", "group", "leave", "1001", "--wait")
	rest()
	expectCLI(t, a, 1, "group 1001 is retired", "group", "join", "1001")
	t.Log(runbook(t, c.Node("d"), "Drain a host", "host-d", "d"))
	expectCLI(t, a, 0, "has left the cluster already", "node", "drain", "d")
	expectCLI(t, a, 1, "add a host", "node", "drain", "c")
	awaitLines(t, a, nil, nil)
}
