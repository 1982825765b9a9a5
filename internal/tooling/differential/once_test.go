//go:build redis

package differential

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"shardkv/internal/kv"
	"shardkv/internal/tooling/harness"
)

// TestOnce sends each write, script and EXEC of the grammars twice behind ONCE, and to Redis once.
func TestOnce(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]struct {
		start func(*testing.T) []*harness.Node
		draw  func(grammar, *rand.Rand) []command
	}{
		"three groups": {startCluster, grammar.inAnyForm},
		"one group":    {func(t *testing.T) []*harness.Node { return startGroups(t, []int{1}, nil, nil) }, grammar.withoutScripts},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			start := emptied(run.start(t))
			repeater := new(repeater)
			compare(t, "testdata/*.txt", 150, 8, run.draw, func(t *testing.T, protocol int) (server, eventSource) {
				ours, events := start(t, protocol)
				return func(commands ...command) []string { return repeater.send(t, ours, commands) }, events
			})
		})
	}
}

// repeater prefixes commands, and repeats those that the prefix covers.
type repeater struct {
	number int
	queue  []command // from MULTI on
}

func (r *repeater) send(t *testing.T, ask server, commands []command) []string {
	var sent []command
	var firsts, seconds []int // positions in sent, by command
	for i, c := range commands {
		r.number++
		covered := writes(c)
		prefixed := c
		prefixed.prefix = []string{"ONCE", strconv.Itoa(i), strconv.Itoa(r.number)}
		again := []command{prefixed}
		switch name := strings.ToUpper(c.args[0]); {
		case name == "EXEC" && r.queue != nil:
			// A queued SELECT would make the repetition a command in another database.
			covered = slices.ContainsFunc(r.queue, writes) && !slices.ContainsFunc(r.queue, selects)
			again = append(r.queue, prefixed)
			r.queue = nil
		case name == "MULTI" || r.queue != nil:
			covered = false
			r.queue = append(r.queue, c)
		}
		firsts = append(firsts, len(sent))
		sent = append(sent, prefixed)
		if covered {
			sent = append(sent, again...)
		}
		seconds = append(seconds, len(sent)-1)
	}
	replies := ask(sent...)
	answers := make([]string, len(commands))
	for i, c := range commands {
		answers[i] = replies[firsts[i]]
		second := replies[seconds[i]]
		if second != answers[i] && !(strings.HasPrefix(second, "-ONCELONG") && len(answers[i]) > kv.MaxOnceReply) {
			t.Fatalf("the repetition of %.60q got %.300s, and the first copy %.300s", c.args, second, answers[i])
		}
	}
	return answers
}

func writes(c command) bool {
	var args [][]byte
	for _, arg := range c.args {
		args = append(args, []byte(arg))
	}
	cmd, err := kv.Parse(args)
	return c.args[0] == "EVAL" || err == nil && cmd.IsWrite()
}

func selects(c command) bool { return strings.EqualFold(c.args[0], "SELECT") }
