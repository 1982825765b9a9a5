package txnload

import (
	"fmt"
	"slices"
	"sync"

	"shardkv/internal/tooling/harness"
)

// orderWorkload sets new keys in pipelines. Whoever finds one of them must find all earlier ones too,
// while the pipeline runs and after it has failed.
func orderWorkload(prefix string) workload {
	var mu sync.Mutex
	var sent [][]string
	write := func(c *client) bool {
		keys := keyNames(prefix+"order"+c.token()+"-", 2+c.random.IntN(8))
		mu.Lock()
		sent = append(sent, keys)
		mu.Unlock()
		reader := &client{load: c.load, node: c.node}
		reader.nextNode()
		defer reader.conn.Close()
		var reading sync.WaitGroup
		reading.Go(func() {
			for range 3 {
				reader.readBackwards(keys)
			}
		})
		c.send(setAll(keys, 1)...)
		reading.Wait()
		return !c.failed
	}
	finish := func(c *client) []string {
		for _, keys := range sent {
			values, _ := c.finalRead(command("MGET", keys...)...).([]any)
			c.load.report(checkOrder(keys, values))
		}
		return slices.Concat(sent...)
	}
	return workload{name: "order", operations: []operation{{"SET", write}}, finish: finish}
}

// readBackwards reads keys in one pipeline, from the last to the first.
func (c *client) readBackwards(keys []string) {
	var commands [][]string
	for _, key := range slices.Backward(keys) {
		commands = append(commands, command("GET", key))
	}
	var values []any
	for _, r := range slices.Backward(c.conn.Pipeline(commands...)) {
		if c.note(r, commands...).Outcome == harness.OK {
			values = append(values, r.Reply)
		}
	}
	c.load.report(checkOrder(keys, values))
}

// checkOrder takes values in the order in which their keys were written.
func checkOrder(keys []string, values []any) error {
	for i := 1; i < len(values); i++ {
		if values[i-1] == nil && values[i] != nil {
			return fmt.Errorf("order: a pipeline set %v, and a reader found %v", keys, values)
		}
	}
	return nil
}
