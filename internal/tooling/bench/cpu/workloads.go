package main

import (
	"math/rand/v2"
	"strconv"
	"strings"
)

const (
	clients  = 50
	elements = 100_000 // keys, or elements of a collection
	// counter is a rate limiter, the commonest small script.
	counter = `local n = redis.call('INCR', KEYS[1])
if n == 1 then redis.call('EXPIRE', KEYS[1], 600) end
return n`
)

var value = strings.Repeat("v", 100)

// workload is a command that clients repeat in a closed loop.
type workload struct {
	name           string
	clients, depth int
	command        func(i int) []string
	// fill is sent so many times beforehand.
	elements int
	fill     func(i int) []string
}

var workloads = []workload{
	{name: "SET", clients: clients, depth: 1, command: set},
	{name: "SET in pipelines of 16", clients: clients, depth: 16, command: set},
	{name: "SET of a lone client", clients: 1, depth: 1, command: set},
	{name: "GET", clients: clients, depth: 1, command: get, elements: elements, fill: func(i int) []string {
		return []string{"SET", "key:" + strconv.Itoa(i), value}
	}},
	{name: "small script", clients: clients, depth: 1, command: func(int) []string {
		return []string{"EVAL", counter, "1", "limit:" + random()}
	}},
	{name: "small script of a lone client", clients: 1, depth: 1, command: func(int) []string {
		return []string{"EVAL", counter, "1", "limit:" + random()}
	}},
	{name: "ZADD on 100,000 members", clients: clients, depth: 1, command: func(int) []string {
		return []string{"ZADD", "ranks", random(), "member:" + random()}
	}, elements: elements, fill: func(i int) []string {
		return []string{"ZADD", "ranks", random(), "member:" + strconv.Itoa(i)}
	}},
	{name: "LRANGE of 100", clients: clients, depth: 1, command: func(int) []string {
		return []string{"LRANGE", "feed", "0", "99"}
	}, elements: 1000, fill: push("feed")},
	{name: "LREM of an absent element among 100,000", clients: 1, depth: 1, command: func(int) []string {
		return []string{"LREM", "jobs", "1", "absent"}
	}, elements: elements, fill: push("jobs")},
	{name: "LPUSH and RPOP", clients: clients, depth: 1, command: func(i int) []string {
		if i%2 == 0 {
			return []string{"LPUSH", "queue", value}
		}
		return []string{"RPOP", "queue"}
	}},
}

func random() string   { return strconv.Itoa(rand.N(elements)) }
func set(int) []string { return []string{"SET", "key:" + random(), value} }
func get(int) []string { return []string{"GET", "key:" + random()} }

func push(list string) func(int) []string {
	return func(i int) []string { return []string{"RPUSH", list, "job:" + strconv.Itoa(i)} }
}
