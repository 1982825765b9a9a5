//go:build redis

package differential

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"shardkv/internal/tooling/testsize"
)

// recentCommands is how many commands a failure shows, and how often events are compared.
const recentCommands = 40

// envNumber returns the number in an environment variable, or a default.
func envNumber(t *testing.T, name string, unset uint64) uint64 {
	if os.Getenv(name) == "" {
		return unset
	}
	n, err := strconv.ParseUint(os.Getenv(name), 10, 64)
	if err != nil {
		t.Fatalf("set %s to a whole number: %v", name, err)
	}
	return n
}

// compare draws so many times from each grammar that matches a pattern, on empty servers.
// It sends them as pipelines of a random length up to depth. The short form draws a quarter.
func compare(t *testing.T, pattern string, draws, depth int, draw func(grammar, *rand.Rand) []command, start func(t *testing.T, protocol int) (server, eventSource)) {
	seed := envNumber(t, "SHARDKV_SEED", 0)
	draws = testsize.Pick(draws/4, draws)
	for _, path := range grammarFiles(t, pattern) {
		for _, protocol := range []int{2, 3} {
			t.Run(fmt.Sprintf("%s/RESP%d", grammarName(path), protocol), func(t *testing.T) {
				ours, ourEvents := start(t, protocol)
				newComparison(t, path, protocol, seed, ours, ourEvents).run(draws, depth, draw)
			})
		}
	}
}

func grammarFiles(t *testing.T, pattern string) []string {
	paths, _ := filepath.Glob(pattern)
	if len(paths) == 0 {
		t.Fatalf("no grammar matches %s", pattern)
	}
	return paths
}

func grammarName(path string) string { return strings.TrimSuffix(filepath.Base(path), ".txt") }

// comparison sends the commands of a grammar to shardkv and to a Redis of its own.
type comparison struct {
	pair
	ourEvents, theirEvents eventSource

	grammar grammar
	seed    uint64
	random  *rand.Rand
	recent  []string
}

func newComparison(t *testing.T, path string, protocol int, seed uint64, ours server, ourEvents eventSource) *comparison {
	g, socket := readGrammar(t, path), controlOf(path).socket(t)
	g.protocol = protocol
	return &comparison{
		pair:        pair{t, ours, connect(t, protocol, "unix", socket, socket)},
		ourEvents:   ourEvents,
		theirEvents: listen(t, "unix", socket),
		grammar:     g,
		seed:        seed,
		random:      rand.New(rand.NewPCG(seed, uint64(protocol))),
	}
}

// run draws so many times, and sends pipelines of a random length up to depth.
func (c *comparison) run(draws, depth int, draw func(grammar, *rand.Rand) []command) {
	var commands []command
	for range draws {
		commands = append(commands, draw(c.grammar, c.random)...)
	}
	for unchecked := 0; len(commands) > 0; {
		pipeline := commands[:min(1+c.random.IntN(depth), len(commands))]
		commands = commands[len(pipeline):]
		c.checkReplies(pipeline, c.ours(pipeline...))
		unchecked += len(pipeline)
		if unchecked >= recentCommands || len(commands) == 0 {
			c.checkEvents()
			unchecked = 0
		}
	}
}

// checkReplies sends Redis a pipeline that shardkv has answered.
func (c *comparison) checkReplies(pipeline []command, gots []string) {
	for i, want := range c.theirs(pipeline...) {
		line := fmt.Sprintf("%.60q second=%v: %.60s", pipeline[i].args, pipeline[i].second, want)
		c.recent = append(c.recent[max(0, len(c.recent)-recentCommands):], line)
		if gots[i] != want {
			c.fail(difference(gots[i], want))
		}
	}
}

func (c *comparison) checkEvents() {
	if diff := compareEvents(c.ourEvents, c.theirEvents); diff != "" {
		c.fail(diff)
	}
}

func (c *comparison) fail(why string) {
	c.t.Helper()
	c.t.Fatalf("seed %d:\n%s\n%s", c.seed, strings.Join(c.recent, "\n"), why)
}

// difference shows two replies around the first byte in which they differ.
func difference(got, want string) string {
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	from := max(0, at-200)
	return fmt.Sprintf("shardkv: %.350s\nRedis:   %.350s", got[from:], want[from:])
}
