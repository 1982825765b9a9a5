package txnload

import (
	"fmt"
	"strings"
	"sync"

	"shardkv/internal/tooling/harness"
)

// queue accounts for the elements that pass through some keys.
type queue struct {
	keys []string

	mu          sync.Mutex
	pushed      map[string]harness.Outcome
	popped      []string
	unknownPops int
}

func newQueue(prefix string) *queue {
	return &queue{keys: keyNames(prefix, 3), pushed: map[string]harness.Outcome{}}
}

func listWorkload(prefix string) workload {
	return newQueue(prefix+"list").workload("list", "LRANGE $a 0 -1", "LPUSH $a $v",
		"RPOP $a", "BLPOP $a 0.1", "BRPOP $a $b $c 0.1", "LMPOP 2 $a $b RIGHT", "BLMPOP 0.1 3 $a $b $c LEFT")
}

func zsetWorkload(prefix string) workload {
	return newQueue(prefix+"zset").workload("zset", "ZRANGE $a 0 -1", "ZADD $a $n $v",
		"ZPOPMIN $a", "BZPOPMAX $a 0.1", "BZPOPMIN $a $b $c 0.1", "ZMPOP 2 $a $b MAX", "BZMPOP 0.1 3 $a $b $c MIN")
}

func streamWorkload(prefix string) workload {
	q := newQueue(prefix + "stream")
	w := q.workload("stream", "XREADGROUP GROUP g last NOACK STREAMS $a >", "XADD $a * f $v",
		"XREADGROUP GROUP g $n COUNT 1 STREAMS $a >", "XREADGROUP GROUP g $n COUNT 1 BLOCK 100 STREAMS $a $b > >")
	for _, key := range q.keys {
		w.setup = append(w.setup, command("XGROUP", "CREATE", key, "g", "0", "MKSTREAM"))
	}
	return w
}

// moveWorkload pops into a list of another shard. Even a move of unknown outcome
// must leave its element in exactly one list.
func moveWorkload(prefix string) workload {
	q, done := newQueue(prefix+"move"), prefix+"moved"
	const rest = "LRANGE $a 0 -1"
	w := q.workload("move", rest, "LPUSH $a $v", "LMOVE $a "+done+" RIGHT LEFT", "BLMOVE $a "+done+" RIGHT LEFT 0.1")
	w.finish = func(c *client) []string {
		left, arrived := remaining(c, rest, q.keys...), remaining(c, rest, done)
		c.load.report(checkQueue("move", q.pushed, append(q.popped, left...), q.unknownPops))
		c.load.report(checkQueue("move, at the destination", q.pushed, append(arrived, left...), 0))
		return append(q.keys, done)
	}
	return w
}

// workload takes templates: rest reads what is left in a key, and push ends with the
// element. Pops outnumber pushes, so that the keys are often empty and clients block.
func (q *queue) workload(name, rest, push string, pops ...string) workload {
	w := workload{name: name, finish: func(c *client) []string {
		c.load.report(checkQueue(name, q.pushed, append(q.popped, remaining(c, rest, q.keys...)...), q.unknownPops))
		return q.keys
	}}
	for i, pop := range pops {
		label := strings.Fields(pop)[0]
		if strings.Contains(pop, "BLOCK") {
			label += "-BLOCK"
		}
		w.operations = append(w.operations, operation{label, func(c *client) bool { return q.pop(c, pop) }})
		if i > 0 {
			w.operations = append(w.operations, operation{"push", func(c *client) bool { return q.push(c, push) }})
		}
	}
	return w
}

func (q *queue) push(c *client, template string) bool {
	args := c.expand(template, q.keys)
	r := c.do(args...)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pushed[args[len(args)-1]] = r.Outcome
	return true
}

func (q *queue) pop(c *client, template string) bool {
	r := c.do(c.expand(template, q.keys)...)
	elements := tokensIn(r.Reply)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.popped = append(q.popped, elements...)
	if r.Outcome == harness.Unknown {
		q.unknownPops += max(1, strings.Count(template, ">")) // XREADGROUP pops from each stream
	}
	return len(elements) > 0
}

func remaining(c *client, template string, keys ...string) (elements []string) {
	for _, key := range keys {
		elements = append(elements, tokensIn(c.finalRead(c.expand(template, []string{key})...))...)
	}
	return elements
}

// tokensIn finds the elements in a reply of any shape.
func tokensIn(reply any) (tokens []string) {
	if s, ok := reply.(string); ok && strings.HasPrefix(s, tokenPrefix) {
		return []string{s}
	}
	items, _ := reply.([]any)
	for _, item := range items {
		tokens = append(tokens, tokensIn(item)...)
	}
	return tokens
}

// checkQueue compares the pushes with the elements that were popped or are left.
func checkQueue(name string, pushed map[string]harness.Outcome, found []string, unknownPops int) error {
	seen := map[string]bool{}
	for _, e := range found {
		if outcome, sent := pushed[e]; !sent || outcome == harness.Refused {
			return fmt.Errorf("%s: %s appeared, but its push was refused or never sent", name, e)
		}
		if seen[e] {
			return fmt.Errorf("%s: %s appeared twice", name, e)
		}
		seen[e] = true
	}
	var missing []string
	for e, outcome := range pushed {
		if outcome == harness.OK && !seen[e] {
			missing = append(missing, e)
		}
	}
	if len(missing) > unknownPops {
		return fmt.Errorf("%s: %d elements are missing, such as %s, and only %d pops have an unknown outcome", name, len(missing), missing[0], unknownPops)
	}
	return nil
}
