//go:build e2e

package e2e

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

// beforeFinalize returns the only node of a cluster that a released binary has formed.
func beforeFinalize(t *testing.T, released string) *harness.Node {
	spec := harness.Three(1, 2)[0]
	spec.Bin = released
	n := startShape(t, 16, 1, 2, spec).Nodes[0]
	restartWith(t, n, "")
	return n
}

// addNumbered runs a command with an element for each number below count, 1,000 at a time.
func addNumbered(t *testing.T, n *harness.Node, command, element string, count int) {
	for first := 0; first < count; first += 1000 {
		line := []byte(command)
		for i := first; i < min(first+1000, count); i++ {
			line = fmt.Appendf(line, " "+element, i)
		}
		repliesTo(t, n, string(line))
	}
}

// At version 2 a transaction must fit one log entry. Release 0.2.0 or 0.3.0 made each of these fit.
func TestLargeTrimsInTransactionsBeforeFinalize(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := beforeFinalize(t, secondRelease(t))
	for _, c := range []struct {
		members, width int
		trim           string
		removed        int
	}{
		{50_000, 60, "ZREMRANGEBYSCORE z 0 49989", 49_990},
		{50_000, 60, "ZREMRANGEBYRANK z 5 -6", 49_990},
		{6000, 1400, "ZREMRANGEBYRANK z 0 3299", 3300}, // the rest is too large to copy
	} {
		addNumbered(t, n, "ZADD z", fmt.Sprintf("%%[1]d %%0%d[1]d", c.width), c.members)
		got := repliesTo(t, n, "MULTI", c.trim, "ZCARD z", "EXEC", "DEL z")[3]
		if want := fmt.Sprint([]int{c.removed, c.members - c.removed}); fmt.Sprint(got) != want {
			t.Errorf("%s: %v, want %s", c.trim, got, want)
		}
	}
}

func TestRenameOnAShortDisk(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	n := emptyNode(t, 16, 1, 2)
	addNumbered(t, n, "SADD a", "%d", 10_000)
	addNumbered(t, n, "RPUSH list", "%d", 100_000)
	repliesTo(t, n, "SET huge "+strings.Repeat("x", 33<<20))
	_, err := n.Stop()
	must(t, err)
	n.Extra = "[storage]\nmin_free = '1000000GiB'\n"
	must(t, n.Start())
	must(t, harness.Await(leaderBound, n.Serving))

	repliesTo(t, n, "RENAME a b", "RENAMENX b c", "RENAME c {c}d", "MULTI", "RENAME {c}d e", "MOVE e 1", "EXEC", "RENAME list other")
	if got := fmt.Sprint(repliesTo(t, n, "LLEN other", "SELECT 1", "SCARD e")); got != "[100000 OK 10000]" {
		t.Errorf("after the renames: %s", got)
	}
	conn := &harness.Client{Addr: n.Client}
	defer conn.Close()
	for _, line := range []string{"COPY other copy", "RENAME huge b"} {
		if _, _, err := conn.Do(strings.Fields(line)...); err == nil || !strings.Contains(err.Error(), "OOM disk") {
			t.Errorf("%s: %v, want -OOM", line, err)
		}
	}
}
