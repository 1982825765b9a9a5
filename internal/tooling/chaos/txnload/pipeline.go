package txnload

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"

	"shardkv/internal/tooling/harness"
)

const pushToBoth = `return {redis.call('RPUSH', KEYS[1], ARGV[1]), redis.call('RPUSH', KEYS[2], ARGV[1])}`

// push is a command, a MULTI block or a script that appends one token to some lists.
type push struct {
	token   string
	keys    []string
	outcome harness.Outcome
	lengths []any // of the lists afterwards, if the outcome is OK
}

// pipelines sends pushes that share their commits. Nothing is popped, so each reply names
// the place of its token for good.
type pipelines struct {
	keys []string
	mu   sync.Mutex
	sent [][]push
}

func pipelineWorkload(prefix string) workload {
	p := &pipelines{keys: keyNames(prefix+"pipeline", 5)}
	return workload{name: "pipeline", operations: []operation{{"send", p.send}}, finish: func(c *client) []string {
		lists := map[string][]string{}
		for _, key := range p.keys {
			const page = 10_000
			for from := 0; from == len(lists[key]); from += page {
				lists[key] = append(lists[key], tokensIn(c.finalRead("LRANGE", key, strconv.Itoa(from), strconv.Itoa(from+page-1)))...)
			}
		}
		c.load.report(checkPipelines(p.sent, lists))
		return p.keys
	}}
}

func (p *pipelines) send(c *client) bool {
	pushes := make([]push, 2+c.random.IntN(8))
	commands, last := [][]string{}, make([]int, len(pushes))
	lists, forms := p.keys, 4
	if c.random.IntN(2) == 0 { // two lists and no script: a wide batch, whenever one group has both
		lists, forms = c.expand("$a $b", p.keys), 3
	}
	for i := range pushes {
		keys, token := c.expand("$a $b", lists), c.token()
		switch c.random.IntN(forms) {
		case 0:
			commands = append(commands, command("MULTI"), command("RPUSH", keys[0], token), command("RPUSH", keys[1], token), command("EXEC"))
		case 3:
			commands = append(commands, command("EVAL", pushToBoth, "2", keys[0], keys[1], token))
		default:
			keys, commands = keys[:1], append(commands, command("RPUSH", keys[0], token))
		}
		pushes[i], last[i] = push{token: token, keys: keys}, len(commands)-1
	}
	results := c.conn.Pipeline(commands...)
	for i := range pushes {
		r := c.note(results[last[i]], commands[last[i]])
		if pushes[i].outcome, pushes[i].lengths = r.Outcome, []any{r.Reply}; len(pushes[i].keys) > 1 {
			pushes[i].lengths, _ = r.Reply.([]any)
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent = append(p.sent, pushes)
	return true
}

// checkPipelines finds pushes that were lost, doubled, half done or reordered.
func checkPipelines(sent [][]push, lists map[string][]string) error {
	type element struct{ key, token string }
	places := map[element]int64{} // from 1
	for key, list := range lists {
		for i, token := range list {
			if places[element{key, token}] != 0 {
				return fmt.Errorf("pipeline: %s appeared twice in %s", token, key)
			}
			places[element{key, token}] = int64(i + 1)
		}
	}
	for _, pushes := range sent {
		latest := map[string]int64{}
		for _, p := range pushes {
			var found []any
			for _, key := range p.keys {
				place := places[element{key, p.token}]
				if delete(places, element{key, p.token}); place == 0 {
					continue
				}
				if found = append(found, place); p.outcome == harness.OK {
					if place < latest[key] {
						return fmt.Errorf("pipeline: %s overtook an earlier push in %s", p.token, key)
					}
					latest[key] = place
				}
			}
			if err := p.check(found); err != nil {
				return fmt.Errorf("pipeline: %s in %s: %w", p.token, strings.Join(p.keys, " and "), err)
			}
		}
	}
	if len(places) > 0 {
		return fmt.Errorf("pipeline: %d elements were never sent", len(places))
	}
	return nil
}

func (p push) check(places []any) error {
	switch {
	case p.outcome == harness.OK && !slices.Equal(places, p.lengths):
		return fmt.Errorf("acknowledged at %v, found at %v", p.lengths, places)
	case p.outcome == harness.Refused && len(places) > 0:
		return errors.New("refused, but executed")
	case len(places) > 0 && len(places) < len(p.keys):
		return errors.New("half executed")
	}
	return nil
}
