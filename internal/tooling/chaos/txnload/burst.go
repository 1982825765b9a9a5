package txnload

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	burstSize  = 24 // connections, enough for their EXECs to share commits
	burstPause = time.Second
)

// increment is an EXEC that adds an amount to some new keys.
type increment struct {
	keys    []string
	amount  int
	outcome harness.Outcome
}

// burstWorkload sends many EXECs to one node at once. Their keys are new, so that no contention
// turns them into transactions with Loads.
func burstWorkload(prefix string) workload {
	sent := make([][]increment, clientsEach)
	burst := func(c *client) bool {
		increments := c.sendBurst(prefix)
		sent[c.id] = append(sent[c.id], increments...)
		<-time.After(burstPause)
		return !c.failed
	}
	finish := func(c *client) (keys []string) {
		for part := range slices.Chunk(slices.Concat(sent...), 100) {
			first := len(keys)
			for _, inc := range part {
				keys = append(keys, inc.keys...)
			}
			values, _ := c.finalRead(command("MGET", keys[first:]...)...).([]any)
			for i, own := range slices.Collect(slices.Chunk(values, len(part[0].keys))) {
				c.load.report(part[i].check(own))
			}
		}
		return keys
	}
	return workload{name: "burst", operations: []operation{{"EXEC", burst}}, finish: finish}
}

func (c *client) sendBurst(prefix string) []increment {
	increments := make([]increment, burstSize)
	var wg sync.WaitGroup
	for i := range increments {
		inc := &increments[i]
		*inc = increment{keys: keyNames(prefix+"burst"+c.token()+"-", 3), amount: 1 + i}
		wg.Go(func() { inc.send(&client{load: c.load, conn: harness.Client{Addr: c.conn.Addr}}) })
	}
	wg.Wait()
	c.failed = slices.ContainsFunc(increments, func(inc increment) bool { return inc.outcome != harness.OK })
	return increments
}

func (inc *increment) send(c *client) {
	defer c.conn.Close()
	var commands [][]string
	for _, key := range inc.keys {
		commands = append(commands, command("INCRBY", key, fmt.Sprint(inc.amount)))
	}
	r := c.exec(commands...)
	inc.outcome = r.Outcome
	if r.Outcome == harness.OK {
		c.load.report(inc.check(r.Reply))
	}
}

// check takes the replies of the EXEC, or the final values of its keys.
func (inc increment) check(values any) error {
	all := func(want any) bool {
		return fmt.Sprint(values) == fmt.Sprint(slices.Repeat([]any{want}, len(inc.keys)))
	}
	if all(inc.amount) && inc.outcome != harness.Refused || all(nil) && inc.outcome != harness.OK {
		return nil
	}
	return fmt.Errorf("an EXEC with the outcome %v added %d to %v, which have %v", inc.outcome, inc.amount, inc.keys, values)
}
