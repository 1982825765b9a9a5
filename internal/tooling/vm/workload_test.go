//go:build vm && linux

package vm

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"shardkv/internal/tooling/harness"
)

const connections = 8

// workload writes from several connections, and checks the data against the replies.
type workload struct {
	t       *testing.T
	writers []*writer
	acked   atomic.Int64
}

func newWorkload(t *testing.T, addr string) *workload {
	l := &workload{t: t}
	for i := range connections {
		l.writers = append(l.writers, &writer{name: fmt.Sprint("writer", i), client: harness.Client{Addr: addr}})
	}
	return l
}

// during waits for n acknowledged writes, and calls event while the writing goes on.
func (l *workload) during(n int64, event func()) {
	l.t.Helper()
	target := l.acked.Load() + n
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(l.t.Context())
	defer stop()
	for _, w := range l.writers {
		running.Go(func() { w.run(ctx, &l.acked) })
	}
	must(l.t, harness.Await(patience, func(context.Context) error {
		if left := target - l.acked.Load(); left > 0 {
			return fmt.Errorf("%d of %d writes are not acknowledged", left, n)
		}
		return nil
	}))
	event()
}

// check reads the lists, the counters and the strings that are new since the last check.
// Call it only after a restart, when no write of unknown outcome can still take effect.
func (l *workload) check() {
	l.t.Helper()
	for _, w := range l.writers {
		w.checkStrings(l.t)
		w.checkCounter(l.t)
		w.checkList(l.t, "list", w.pushes)
		committed := w.checkList(l.t, "journal", w.transactions)
		if total := w.number(l.t, "total"); total != committed {
			l.t.Fatalf("%s: %d transactions pushed, but %d counted", w.name, committed, total)
		}
		w.client.Close()
	}
}

// checkAll also reads the older strings again.
func (l *workload) checkAll() {
	l.t.Helper()
	for _, w := range l.writers {
		w.checkedSets = 0
	}
	l.check()
}

// writer is one connection with keys of its own. It keeps the outcome of each write.
// A check replaces unknown outcomes with what it finds, which must not change later.
type writer struct {
	name   string
	client harness.Client

	sets, pushes, transactions []harness.Outcome
	checkedSets                int
	minCounter, maxCounter     int
}

func (w *writer) key(name string) string { return w.name + ":" + name }

// stringKey has a hash tag, so that one group gets enough data to truncate its log.
func (w *writer) stringKey(i int) string { return w.key("{string}" + strconv.Itoa(i)) }

// valueOf returns up to 64 KiB that do not compress.
func valueOf(key string) string {
	random := rand.NewChaCha8(sha256.Sum256([]byte(key)))
	value := make([]byte, random.Uint64()%(64<<10))
	_, _ = random.Read(value)
	return string(value)
}

func (w *writer) run(ctx context.Context, acked *atomic.Int64) {
	defer w.client.Close()
	writes := []func() harness.Outcome{w.set, w.increment, w.push, w.transact}
	for ctx.Err() == nil {
		write := writes[rand.IntN(len(writes))]
		if write() == harness.OK {
			acked.Add(1)
		} else {
			w.reconnect(ctx)
		}
	}
}

// reconnect waits for the node. Qemu accepts connections even while the node is
// down, so each write until then would be one more unknown outcome.
func (w *writer) reconnect(ctx context.Context) {
	w.client.Close()
	_ = harness.Await(patience, func(context.Context) error {
		if ctx.Err() != nil {
			return nil
		}
		_, _, err := w.client.Do("PING")
		return err
	})
}

func (w *writer) set() harness.Outcome {
	key := w.stringKey(len(w.sets))
	_, outcome, _ := w.client.Do("SET", key, valueOf(key))
	w.sets = append(w.sets, outcome)
	return outcome
}

func (w *writer) increment() harness.Outcome {
	_, outcome, _ := w.client.Do("INCR", w.key("counter"))
	if outcome == harness.OK {
		w.minCounter++
	}
	if outcome != harness.Refused {
		w.maxCounter++
	}
	return outcome
}

func (w *writer) push() harness.Outcome {
	_, outcome, _ := w.client.Do("RPUSH", w.key("list"), strconv.Itoa(len(w.pushes)))
	w.pushes = append(w.pushes, outcome)
	return outcome
}

func (w *writer) transact() harness.Outcome {
	results := w.client.Pipeline(
		[]string{"MULTI"},
		[]string{"RPUSH", w.key("journal"), strconv.Itoa(len(w.transactions))},
		[]string{"INCR", w.key("total")},
		[]string{"EXEC"},
	)
	outcome := results[len(results)-1].Outcome
	w.transactions = append(w.transactions, outcome)
	return outcome
}

func (w *writer) read(t *testing.T, args ...string) any {
	reply, _, err := w.client.Retry(patience, args...)
	if err != nil {
		t.Fatalf("%v: %v", args, err)
	}
	return reply
}

func (w *writer) number(t *testing.T, name string) int {
	reply := w.read(t, "GET", w.key(name))
	if reply == nil {
		return 0
	}
	n, err := strconv.Atoi(reply.(string))
	must(t, err)
	return n
}

func (w *writer) checkStrings(t *testing.T) {
	for i := w.checkedSets; i < len(w.sets); i++ {
		key := w.stringKey(i)
		value, found := w.read(t, "GET", key).(string)
		if found && value != valueOf(key) {
			t.Fatalf("%s has a wrong value of %d bytes", key, len(value))
		}
		w.sets[i] = resolve(t, key, w.sets[i], found)
	}
	w.checkedSets = len(w.sets)
}

func (w *writer) checkCounter(t *testing.T) {
	n := w.number(t, "counter")
	if n < w.minCounter || n > w.maxCounter {
		t.Fatalf("%s is %d, want %d to %d", w.key("counter"), n, w.minCounter, w.maxCounter)
	}
	w.minCounter, w.maxCounter = n, n
}

// checkList returns the length of the list.
func (w *writer) checkList(t *testing.T, name string, outcomes []harness.Outcome) int {
	key := w.key(name)
	elements := w.read(t, "LRANGE", key, "0", "-1").([]any)
	found := make([]bool, len(outcomes))
	for _, element := range elements {
		i, err := strconv.Atoi(element.(string))
		must(t, err)
		if i >= len(found) || found[i] {
			t.Fatalf("%s holds %d more often than it was pushed", key, i)
		}
		found[i] = true
	}
	for i := range outcomes {
		outcomes[i] = resolve(t, fmt.Sprintf("element %d of %s", i, key), outcomes[i], found[i])
	}
	return len(elements)
}

// resolve returns the outcome that the data shows, which must agree with what was known.
func resolve(t *testing.T, write string, known harness.Outcome, found bool) harness.Outcome {
	if known == harness.OK && !found {
		t.Fatalf("%s is lost", write)
	}
	if known == harness.Refused && found {
		t.Fatalf("%s exists, but was refused or absent before", write)
	}
	if found {
		return harness.OK
	}
	return harness.Refused
}
