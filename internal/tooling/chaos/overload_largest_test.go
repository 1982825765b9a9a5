//go:build chaos

package chaos

import (
	"fmt"
	"strings"
	"testing"

	"shardkv/internal/tooling/harness"
)

const smallHost = `[memory]
memtable = "16MiB"
client_output = "32MiB"
work = "64MiB"
commands = "16MiB"
batches = "16MiB"
[migration]
parallel_pulls = 1
`

// TestLargestRequests is TestOverload with 50 clients whose requests are at the limits.
func TestLargestRequests(t *testing.T) {
	value64MiB := strings.Repeat("v", 64<<20)
	longString := overload{name: "SET", writes: true, send: each(1, "SET", value64MiB)}
	readString := overload{name: "GET", enough: 20, send: same([]string{"GET", "long"})}
	manyValues := overload{name: "MULTI", writes: true, send: inMulti(each(268, "SET", value1MB))}
	oneCommand := overload{name: "MSET", writes: true, send: joined("MSET", 4, value64MiB)}
	manyKeys := overload{name: "keys", writes: true, send: inMulti(each(1<<17, "SET", value1MB[:2000]))}
	manyWords := overload{name: "words", writes: true, send: func(c int) [][]string {
		return [][]string{append([]string{"SADD", fmt.Sprint("set", c)}, numberedKeys(0, 1<<20-2)...)}
	}}
	copyList := overload{name: "COPY", writes: true, send: func(c int) [][]string { return [][]string{{"COPY", "list", fmt.Sprint("copy", c), "REPLACE"}} }}
	readTwo := overload{name: "MGET", send: same([]string{"MGET", "long", "long"})}
	readList := overload{name: "LRANGE", enough: 20, send: same([]string{"LRANGE", "list", "0", "-1"})}
	neverRead := overload{name: "never read", deaf: true, send: same(multi([]string{"LRANGE", "list", "0", "-1"})...)}
	valueKeys := numberedKeys(-1, 120)
	readMany := overload{name: "fitting values", send: same(append([]string{"MGET"}, valueKeys...))}
	run := func(t *testing.T, specs []harness.Spec, kinds ...overload) {
		c := startForOverload(t, specs)
		client := &harness.Client{Addr: c.Nodes[0].Client}
		defer client.Close()
		fill := append(times(100, "RPUSH", "list", value1MB), times(67, "APPEND", "long", value1MB)...)
		for _, key := range valueKeys {
			fill = append(fill, []string{"SET", key, value1MB})
		}
		for _, args := range fill {
			_, _, err := client.Retry(formBound, args...)
			must(t, err)
		}
		for _, o := range kinds {
			o.clients, o.distinct, o.enough = 50, 6, max(o.enough, 3)
			t.Run(o.name, func(t *testing.T) { o.run(t, c) })
		}
	}
	t.Run("defaults", func(t *testing.T) {
		run(t, threeWith("", 1), longString, readString, manyValues, oneCommand, manyKeys, manyWords, copyList, readTwo, readList, neverRead)
	})
	t.Run("small host", func(t *testing.T) {
		const remedy = "memory.work (64 MiB)"
		run(t, threeWith(smallHost, 1), longString, readString, tooLarge(manyValues, remedy), tooLarge(oneCommand, remedy))
	})
	t.Run("1GiB", func(t *testing.T) {
		const remedy = "memory.total, which leaves one request 160 MiB"
		fitting := overload{name: "fitting", writes: true, send: inMulti(each(128, "SET", value1MB))}
		// An MGET holds the pages that it has loaded beside its reply: 128 MiB here, and 192 for readTwo.
		readOne := overload{name: "fitting MGET", send: same([]string{"MGET", "long", "none"})}
		run(t, threeWith(oneGiB, 1), longString, readString, fitting, readOne, readMany, copyList, readList, neverRead,
			tooLarge(manyValues, remedy), tooLarge(oneCommand, remedy), tooLarge(readTwo, remedy))
	})
	t.Run("1GiB gateway", func(t *testing.T) {
		gateway := harness.Spec{Name: "gateway", Extra: oneGiB}
		run(t, append([]harness.Spec{gateway}, threeWith(oneGiB, 1)...), readMany)
	})
	t.Run("least total", func(t *testing.T) { run(t, threeWith(leastTotal, 1), longString, readString) })
}

// tooLarge expects a request to be refused for its size.
func tooLarge(o overload, remedy string) overload {
	o.refusal = "-OOM the request alone would overload this node and was not executed: split it, or raise " + remedy
	return o
}

func numberedKeys(client, n int) []string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprint(i, ":", client)
	}
	return list
}

// each sends a command for each of n keys of the client.
func each(n int, name, value string) func(int) [][]string {
	return func(client int) (commands [][]string) {
		for _, key := range numberedKeys(client, n) {
			commands = append(commands, []string{name, key, value})
		}
		return commands
	}
}

// joined sends one command with n keys of the client.
func joined(name string, n int, value string) func(int) [][]string {
	return func(client int) [][]string {
		args := []string{name}
		for _, key := range numberedKeys(client, n) {
			args = append(args, key, value)
		}
		return [][]string{args}
	}
}

func inMulti(send func(int) [][]string) func(int) [][]string {
	return func(client int) [][]string { return multi(send(client)...) }
}
