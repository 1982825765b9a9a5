package txnload

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"shardkv/internal/tooling/chaos/history"
	"shardkv/internal/tooling/harness"
)

const (
	// The search for an order is exponential in the unknown outcomes, so clients go on
	// to new keys after so many transactions or unknown outcomes.
	historyLength  = 200
	historyUnknown = 3
	historyKeys    = 4

	swapScript = `return {redis.call('GET', KEYS[1]), redis.call('GETSET', ARGV[1], ARGV[2])}`
)

// multiKey records transactions for porcupine.
type multiKey struct {
	prefix, dir string
	start       time.Time

	mu        sync.Mutex
	histories []*keyHistory
}

// keyHistory is everything that was done to a few keys.
type keyHistory struct {
	keys         []string
	transactions []history.Transaction
	unknown      int
}

// sender sends commands as one atomic step. Its reply has an item for each command.
type sender func(c *client, commands ...[]string) harness.Result

func multiKeyWorkload(prefix, dir string) workload {
	m := &multiKey{prefix: prefix, dir: dir, start: time.Now()}
	w := workload{name: "multikey", finish: m.finish, operations: []operation{
		m.operation("EXEC", (*client).exec, "GET $a", "GETSET $a $v", "GETSET $a $v"),
		m.operation("EXEC", (*client).exec, "GET $a", "MGET $a $b"),
		m.operation("EVAL", sendSwap, "GET $a", "GETSET $a $v"),
	}}
	for _, template := range []string{
		"GET $a", "GETSET $a $v", "MGET $a $b $c", "MSET $a $v $b $v $c $v", "MSETNX $a $v $b $v",
		"DEL $a $b", "EXISTS $a $b $c", "RENAME $a $b", "COPY $a $b",
	} {
		w.operations = append(w.operations, m.operation(strings.Fields(template)[0], sendPlain, template))
	}
	w.operations = append(w.operations,
		m.operation("IFEQ", sendPlain, "SET $a $v IFEQ $old"),
		m.operation("IFNE", sendPlain, "SET $a $v IFNE $old"),
		m.operation("DELEX", sendPlain, "DELEX $a IFEQ $old"),
		m.operation("MSETEX", sendPlain, "MSETEX 2 $a $v $b $v EX 1000000"),
	)
	return w
}

func sendPlain(c *client, commands ...[]string) harness.Result {
	r := c.do(commands[0]...)
	r.Reply = []any{r.Reply}
	return r
}

func sendSwap(c *client, commands ...[]string) harness.Result {
	return c.do("EVAL", swapScript, "1", commands[0][1], commands[1][1], commands[1][2])
}

func (m *multiKey) now() int64 { return int64(time.Since(m.start)) }

func (m *multiKey) operation(name string, send sender, templates ...string) operation {
	return operation{name, func(c *client) bool {
		h, t := m.current(), history.Transaction{Client: c.id, Call: m.now(), Return: history.Never}
		for _, template := range templates {
			t.Commands = append(t.Commands, c.expand(template, h.keys))
		}
		r := send(c, t.Commands...)
		m.mu.Lock()
		defer m.mu.Unlock()
		switch r.Outcome {
		case harness.Refused:
			return false
		case harness.Unknown:
			h.unknown++
		default:
			t.Replies, _ = r.Reply.([]any)
			t.Return = m.now()
		}
		h.transactions = append(h.transactions, t)
		return true
	}}
}

func (m *multiKey) current() *keyHistory {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := len(m.histories)
	if n > 0 {
		if h := m.histories[n-1]; len(h.transactions) < historyLength && h.unknown < historyUnknown {
			return h
		}
	}
	m.histories = append(m.histories, &keyHistory{keys: keyNames(fmt.Sprint(m.prefix, "multi", n, "."), historyKeys)})
	return m.histories[n]
}

func (m *multiKey) finish(c *client) (keys []string) {
	for _, h := range m.histories {
		mget, now := command("MGET", h.keys...), m.now()
		last := history.Transaction{Commands: [][]string{mget}, Replies: []any{c.finalRead(mget...)}, Call: now, Return: now + 1}
		verdict, err := history.CheckTransactions(append(h.transactions, last), history.DefaultBudget, filepath.Join(m.dir, h.keys[0]+".html"))
		if verdict != history.Legal {
			c.load.report(errors.Join(fmt.Errorf("the history of %v is %v", h.keys, verdict), err))
		}
		keys = append(keys, h.keys...)
	}
	return keys
}
