//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode"

	"shardkv/internal/diag"
	"shardkv/internal/tooling/harness"
)

const rawKey = "raw\xff\x1b[2J"

// fillByScript runs a command for each i from 1 to count, in scripts of 5,000.
func fillByScript(t *testing.T, n *harness.Node, count int, call string) {
	t.Helper()
	for first := 1; first <= count; first += 5000 {
		do(t, n, "EVAL", fmt.Sprintf("for i = %d, %d do redis.call(%s) end return 1", first, min(first+4999, count), call), "0")
	}
}

func wantPlainText(t *testing.T, out string) {
	t.Helper()
	if strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) || r == unicode.ReplacementChar }) {
		t.Errorf("a terminal would not show this as text: %q", out)
	}
}

// TestSpace has many shards and keys with one hash tag, so that a few keys are enough to be sampled.
func TestSpace(t *testing.T) {
	t.Parallel()
	n := emptyNode(t, 1024, 1, 2)
	repliesTo(t, n, "SET a:1 12345", "SELECT 200", "SET "+rawKey+" x")
	if s := cliJSON[diag.Space](t, n, "space"); s.Estimated || s.Keys != 2 || s.Bytes != 8+9 || s.Largest[0].DB != 200 || s.Largest[0].KeyBase64 == "" {
		t.Errorf("two keys: %+v", s)
	}
	wantPlainText(t, cli(t, n, 0, "space"))

	fillByScript(t, n, 30_000, "'SET', 'session:{x}' .. i, string.rep('v', 100)")
	fillByScript(t, n, 10_000, "'SET', 'cache:{x}:page:' .. i, string.rep('v', 100)")
	fillByScript(t, n, 1000, "'HSET', 'report:{x}hash', i, string.rep('v', 60)")
	do(t, n, "SET", "report:{x}string", strings.Repeat("v", 50_000))
	check := func(when string) {
		s := cliJSON[diag.Space](t, n, "space", "--db", "0")
		near := func(got, want int64) bool { return math.Abs(float64(got)/float64(want)-1) < 0.35 }
		if !s.Estimated || s.Prefixes[0].Prefix != "session:" || !near(s.Prefixes[0].Keys, 30_000) || !near(s.Prefixes[1].Bytes, 1_190_000) {
			t.Errorf("%s: %+v", when, s.Prefixes)
		}
		if s.Largest[0].Key != "report:{x}hash" || s.Largest[0].Type != "hash" || s.Largest[1].Bytes != 50_016 {
			t.Errorf("%s: the keys with 1 %% of the data are not first in %+v", when, s.Largest)
		}
	}
	check("in memory")
	_, err := n.Stop()
	must(t, err)
	must(t, n.Start())
	must(t, harness.Await(time.Minute, n.Serving))
	check("on disk")

	do(t, n, "DEL", "report:{x}hash")
	if s := cliJSON[diag.Space](t, n, "space", "--prefix", "report:"); len(s.Largest) != 1 || s.Prefixes[0].Prefix != "report:{x}string" {
		t.Errorf("within a prefix, after a deletion: %+v", s)
	}
}

func TestSpaceLeavesAFrozenLeader(t *testing.T) {
	t.Parallel()
	c := three(t, 1)
	do(t, c.Nodes[0], "SET", "k", "v")
	leader := cliJSON[diag.Key](t, c.Nodes[0], "inspect", "k").Leader
	i := slices.IndexFunc(c.Nodes, func(n *harness.Node) bool { return n.Name == leader })
	must(t, c.Nodes[i].Pause())
	defer c.Nodes[i].Resume()
	if s := cliJSON[diag.Space](t, c.Nodes[(i+1)%3], "space"); s.MissingShards > 0 {
		t.Errorf("%+v", s)
	}
}

func TestInspectPagesThroughEachType(t *testing.T) {
	t.Parallel()
	n := emptyNode(t, 8, 1)
	for key, call := range map[string]string{
		"list": "'RPUSH', 'list', i", "hash": "'HSET', 'hash', i, 'v'", "set": "'SADD', 'set', 'm' .. i",
		"zset": "'ZADD', 'zset', i, i", "stream": "'XADD', 'stream', '*', 'f', i",
	} {
		fillByScript(t, n, 600, call)
		names := map[string]bool{}
		for cursor := ""; ; {
			k := cliJSON[diag.Key](t, n, "inspect", key, "--cursor", cursor)
			if k.Type != key || k.Length != 600 || k.TTL != -1 || k.Bytes < 600 || k.Leader != n.Name || len(k.Elements) > 200 {
				t.Fatalf("%+v", k)
			}
			for _, e := range k.Elements {
				names[e.Name] = true
			}
			if cursor = k.Next; cursor == "" {
				break
			}
		}
		if len(names) != 600 {
			t.Errorf("%s: the pages show %d elements", key, len(names))
		}
		cli(t, n, 1, "inspect", key, "--cursor", "nonsense")
	}

	text := strings.Repeat("€", 2000)
	repliesTo(t, n, "SELECT 20", "SET text "+text+" EX 1000", "HSET "+rawKey+" "+rawKey+" "+rawKey)
	first := cliJSON[diag.Key](t, n, "inspect", "text", "--db", "20")
	second := cliJSON[diag.Key](t, n, "inspect", "text", "--db", "20", "--cursor", first.Next)
	if first.Elements[0].Value+second.Elements[0].Value != text || second.Next != "" || first.TTL < 900_000 {
		t.Errorf("a string in two pages: %.200v", fmt.Sprint(second))
	}
	wantPlainText(t, cli(t, n, 0, "inspect", strconv.Quote(rawKey), "--quoted", "--db", "20"))
	cli(t, n, 1, "inspect", "text")

	fillByScript(t, n, 2000, "'RPUSH', 'uneven', i")
	for range 12 {
		do(t, n, "LPUSH", "uneven", strings.Repeat("x", 1<<20))
	}
	if k := cliJSON[diag.Key](t, n, "inspect", "uneven"); k.Elements[0].Omitted != 1<<20-1024 || k.Next == "" {
		t.Errorf("large elements: %.200v", fmt.Sprint(k))
	}
}

// getAs is Node.Get for a user whose password is its name.
func getAs[T any](t *testing.T, n *harness.Node, user, path string, wantStatus int) (v T) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.HTTP+path, nil)
	must(t, err)
	request.SetBasicAuth(user, user)
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	if response.StatusCode != wantStatus {
		t.Fatalf("%s as %s: %s", path, user, response.Status)
	}
	must(t, json.NewDecoder(response.Body).Decode(&v))
	return v
}

func TestCulpritsAreFoundFromAnyNodeAndOnlyByThoseWhoMay(t *testing.T) {
	t.Parallel()
	a, b, c := ctrlerApart(t)
	repliesTo(t, b, "ACL SETUSER app on >app ~app:* %W~inbox +@all -@dangerous", "MSET app:1 x secret x inbox x", "CONFIG SET slowlog-log-slower-than 0")
	do(t, b, "EVAL", "for i = 1, 5000000 do end return 1", "0", "secret", rawKey)
	app := openSession(t, b).want("AUTH app app", "+OK").want("CLIENT SETNAME worker", "+OK").want("SET app:2 y", "+OK")

	slow := cliJSON[[]diag.SlowCommand](t, a, "slowlog")
	isLoop := func(c diag.SlowCommand) bool {
		return strings.HasPrefix(c.Command, `EVAL "for i`) && c.Node == "b" && c.User == "default"
	}
	if !slices.ContainsFunc(slow, isLoop) || !slices.IsSortedFunc(slow, diag.SlowestFirst) || strings.Contains(fmt.Sprint(slow), ">app") {
		t.Errorf("slowlog: %+v", slow)
	}
	wantPlainText(t, cli(t, a, 0, "slowlog"))

	openSession(t, c).want("MULTI", "+OK").want("GET k", "+QUEUED")
	list := fmt.Sprint(do(t, a, "CLIENT", "LIST"))
	for _, pattern := range []string{`name=worker .* tot-net-in=50 tot-net-out=15 tot-cmds=3\n`, `flags=x .* multi=1 .* multi-mem=[1-9]`} {
		if !regexp.MustCompile(pattern).MatchString(list) {
			t.Errorf("CLIENT LIST lacks %s:\n%s", pattern, list)
		}
	}

	histogram := fmt.Sprint(do(t, b, "LATENCY", "HISTOGRAM", "set"), do(t, b, "INFO", "latencystats"))
	if !regexp.MustCompile(`(?s)^\[set \[calls 1 histogram_usec \[\d+ 1\]\]\].*latency_percentiles_usec_set:p50=\d`).MatchString(histogram) {
		t.Errorf("latencies: %s", histogram)
	}

	for _, path := range []string{"/v1/slowlog", "/v1/space", "/v1/keys?pattern=*", "/v1/clients"} {
		got := string(getAs[json.RawMessage](t, c, "app", path, http.StatusOK))
		if strings.Contains(got, "secret") || strings.Contains(got, "inbox") || strings.Contains(got, "default") || !strings.Contains(got, "app") {
			t.Errorf("%s as app: %s", path, got)
		}
	}
	if got := getAs[json.RawMessage](t, c, "app", "/v1/events", http.StatusOK); strings.Contains(string(got), "SETUSER") {
		t.Errorf("app sees what an admin did: %s", got)
	}
	for _, key := range []string{"secret", "inbox", "absent"} {
		getAs[any](t, c, "app", "/v1/inspect?key="+key, http.StatusForbidden)
	}
	getAs[any](t, c, "app", "/v1/inspect?key=app:1", http.StatusOK)

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		for ctx.Err() == nil {
			fmt.Fprint(app.conn, "PING\r\n")
			app.replies.ReadString('\n')
		}
	}()
	if busiest := cliJSON[[]diag.Client](t, a, "clients")[0]; busiest.Name != "worker" || busiest.Node != "b" || busiest.User != "app" || busiest.CommandRate == 0 || busiest.ByteRate < busiest.CommandRate {
		t.Errorf("the busiest client: %+v", busiest)
	}
}

func awaitEvents(t *testing.T, n *harness.Node, patterns ...string) {
	t.Helper()
	must(t, harness.Await(time.Minute, func(ctx context.Context) error {
		var list diag.List[diag.Event]
		if err := n.Get(ctx, "/v1/events", &list); err != nil {
			return err
		}
		var lines string
		for _, e := range list.Items {
			lines += fmt.Sprintln(e.Kind, e.Text)
		}
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(lines) {
				return fmt.Errorf("%s lacks %s in:\n%s", n.Name, pattern, lines)
			}
		}
		return nil
	}))
}

func TestEventsSurviveRestartsAndTheLossOfAHost(t *testing.T) {
	t.Parallel()
	c := three(t, 1, 2)
	first, lost := c.Nodes[0], c.Nodes[2]
	repliesTo(t, lost, "SELECT 3", "FLUSHDB")
	cli(t, lost, 0, "group", "leave", "2", "--wait")
	history := []string{
		`election \w+ becomes the leader of group 1`, `host c has started`, `flush user default at \S+ sends FLUSHDB in database 3`,
		`admin user default at \S+ sends POST /v1/groups/leave`, `move config \d+ moves 32 shards from group 2 to group 1`, `move .* are done`,
	}
	awaitEvents(t, first, history...)
	must(t, lost.Kill())
	history = append(history, "host c is down")
	awaitEvents(t, first, history...)
	if _, warnings, _ := first.CLI(time.Minute, "slowlog"); !strings.Contains(warnings, "nothing is listed of c") {
		t.Errorf("slowlog does not say that it lacks a node: %s", warnings)
	}

	_, err := first.Stop()
	must(t, err)
	must(t, c.Nodes[1].Kill())
	must(t, first.Start())
	awaitEvents(t, first, append(history, "host a is stopping")...)

	must(t, lost.Wipe())
	must(t, c.Start(c.Nodes[1], lost))
	awaitEvents(t, lost, append(history, "host c is up again")...)
	events := cliJSON[[]diag.Event](t, lost, "events", "--since", "1d")
	if !slices.IsSortedFunc(events, func(a, b diag.Event) int { return a.Time.Compare(b.Time) }) {
		t.Errorf("not oldest first: %v", events)
	}
	wantPlainText(t, cli(t, lost, 0, "events"))
}
