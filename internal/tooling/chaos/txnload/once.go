package txnload

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"shardkv/internal/tooling/harness"
)

const (
	onceCounters = 4 // of each client
	// onceBound limits the retries of an operation. It is well below client.once_window.
	onceBound = 3 * time.Minute
	// twinEvery is how often an operation is also sent to a second node at the same time.
	twinEvery = 4

	incrementTwo = "return {redis.call('INCR', KEYS[1]), redis.call('INCR', KEYS[2])}"
)

// onceLoad has clients that repeat each operation with ONCE at other nodes until it is answered.
// No outcome stays unknown, so every count must be exact.
type onceLoad struct {
	writers [clientsEach]onceWriter
	jobs    *queue
}

// onceWriter is the state of one client, which alone writes its counters.
type onceWriter struct {
	id     string
	number int
	keys   []string
	counts map[string]int64
	resume func(*client) // ends the operation that Stop has interrupted, if any
}

func onceWorkload(prefix string) workload {
	o := &onceLoad{jobs: newQueue(prefix + "once.jobs")}
	for i := range o.writers {
		id := fmt.Sprint(prefix, "once", i, ".")
		o.writers[i] = onceWriter{id: id, keys: keyNames(id, onceCounters), counts: map[string]int64{}}
	}
	return workload{
		name: "once",
		operations: []operation{
			{"INCR", o.increment}, {"pipeline", o.pipeline}, {"EXEC", o.exec}, {"EVAL", o.script},
			{"push", o.push}, {"push", o.push},
			{"BLPOP", o.pop("BLPOP $a 0.1")}, {"BRPOP", o.pop("BRPOP $a $b $c 0.1")}, {"RPOP", o.pop("RPOP $a")},
		},
		finish: o.finish,
	}
}

func (o *onceLoad) increment(c *client) bool {
	w := &o.writers[c.id]
	args := c.expand("INCR $a", w.keys)
	return w.send(c, [][]string{w.cover(0, args)}, func(replies []any) error { return w.expect(args[1:], replies) })
}

// pipeline increments each counter, each with an id of its own.
func (o *onceLoad) pipeline(c *client) bool {
	w := &o.writers[c.id]
	var commands [][]string
	for i, key := range w.keys {
		commands = append(commands, w.cover(i, command("INCR", key)))
	}
	return w.send(c, commands, func(replies []any) error { return w.expect(w.keys, replies) })
}

func (o *onceLoad) exec(c *client) bool {
	w := &o.writers[c.id]
	keys := c.expand("$a $b $c", w.keys)
	commands := [][]string{{"MULTI"}}
	for _, key := range keys {
		commands = append(commands, command("INCR", key))
	}
	commands = append(commands, w.cover(0, command("EXEC")))
	return w.send(c, commands, func(replies []any) error { return w.expect(keys, replies[len(replies)-1]) })
}

func (o *onceLoad) script(c *client) bool {
	w := &o.writers[c.id]
	keys := c.expand("$a $b", w.keys)
	args := command("EVAL", incrementTwo, "2", keys[0], keys[1])
	return w.send(c, [][]string{w.cover(0, args)}, func(replies []any) error { return w.expect(keys, replies[0]) })
}

func (o *onceLoad) push(c *client) bool {
	w := &o.writers[c.id]
	args := c.expand("LPUSH $a $v", o.jobs.keys)
	return w.send(c, [][]string{w.cover(0, args)}, func([]any) error {
		o.jobs.mu.Lock()
		defer o.jobs.mu.Unlock()
		o.jobs.pushed[args[2]] = harness.OK
		return nil
	})
}

func (o *onceLoad) pop(template string) func(*client) bool {
	return func(c *client) bool {
		w := &o.writers[c.id]
		var elements []string
		w.send(c, [][]string{w.cover(0, c.expand(template, o.jobs.keys))}, func(replies []any) error {
			elements = tokensIn(replies)
			o.jobs.mu.Lock()
			defer o.jobs.mu.Unlock()
			o.jobs.popped = append(o.jobs.popped, elements...)
			return nil
		})
		return len(elements) > 0
	}
}

// finish also finds a late copy of a client's last writes.
func (o *onceLoad) finish(c *client) []string {
	for _, w := range o.writers {
		if w.resume != nil {
			w.resume(c)
		}
	}
	left := remaining(c, "LRANGE $a 0 -1", o.jobs.keys...)
	c.load.report(checkQueue("once", o.jobs.pushed, append(o.jobs.popped, left...), 0))
	keys := slices.Clone(o.jobs.keys)
	for _, w := range o.writers {
		for key, count := range w.counts {
			if got := c.finalRead("GET", key); got != strconv.FormatInt(count, 10) {
				c.load.report(fmt.Errorf("once: %s ends at %v, want %d", key, got, count))
			}
		}
		keys = append(keys, w.keys...)
	}
	return keys
}

// cover puts a prefix with a new number before the command at a position of a pipeline.
func (w *onceWriter) cover(position int, args []string) []string {
	w.number++
	return append(command("ONCE", w.id+strconv.Itoa(position), strconv.Itoa(w.number)), args...)
}

// expect requires that each of the counters has grown by one.
func (w *onceWriter) expect(keys []string, counts any) error {
	var want []any
	for _, key := range keys {
		w.counts[key]++
		want = append(want, w.counts[key])
	}
	if !reflect.DeepEqual(counts, want) {
		return fmt.Errorf("once: the counters %v are %v, want %v", keys, counts, want)
	}
	return nil
}

// send tries one node after another until one answers all the commands, and gives the replies to check.
// Every other copy that is answered must get the same replies. It returns whether there was an answer.
func (w *onceWriter) send(c *client, commands [][]string, check func(replies []any) error) bool {
	twin := sendTwin(c, commands)
	deadline := time.Now().Add(onceBound)
	last := c.conn.Pipeline(commands...)
	copies := [][]harness.Result{last}
	for slices.ContainsFunc(last, mayBeRepeated) {
		if time.Now().After(deadline) {
			c.load.report(fmt.Errorf("once: %q has no answer after %v: %v", commands, onceBound, last))
			return false
		}
		select {
		case <-c.stopped:
			w.resume = func(c *client) { w.send(c, commands, check) }
			return false
		case <-time.After(maxPause):
		}
		c.load.countRepeat()
		c.nextNode()
		last = c.conn.Pipeline(commands...)
		copies = append(copies, last)
	}
	c.load.report(checkCopies(commands, append(copies, <-twin), last))
	replies := make([]any, len(last))
	for i, r := range last {
		replies[i] = r.Reply
	}
	c.load.report(check(replies))
	return true
}

// sendTwin sometimes sends the commands to a random node meanwhile. Otherwise its channel gives nil.
func sendTwin(c *client, commands [][]string) <-chan []harness.Result {
	results := make(chan []harness.Result, 1)
	if c.random.IntN(twinEvery) > 0 {
		close(results)
		return results
	}
	targets := c.load.targets()
	other := harness.Client{Addr: targets[c.random.IntN(len(targets))].Addr}
	c.load.clients.Go(func() {
		defer other.Close()
		results <- other.Pipeline(commands...)
	})
	return results
}

// mayBeRepeated says whether a fault explains the result.
func mayBeRepeated(r harness.Result) bool {
	text, answered := errors.AsType[harness.ServerError](r.Err)
	code, _, _ := strings.Cut(string(text), " ")
	return r.Err != nil && (!answered || slices.Contains(transient, code))
}

// checkCopies requires that each copy of a command met a fault, or got the reply of the last.
func checkCopies(commands [][]string, copies [][]harness.Result, last []harness.Result) error {
	for _, results := range copies {
		for i, r := range results {
			if !mayBeRepeated(r) && (r.Err != nil || !reflect.DeepEqual(r.Reply, last[i].Reply)) {
				return fmt.Errorf("once: copies of %q got %v and %v", commands[i], r, last[i])
			}
		}
	}
	return nil
}
