package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
)

// workload sends each command for all keys before the next. In a command, KEY is a different word
// for each key, FEW is one of sixty words, and $N is N random letters.
type workload struct {
	name     string
	commands []string
}

var workloads = []workload{
	{"string", []string{"SET KEY $266", "GET KEY", "DEL KEY"}},
	{"hash", []string{"HSET KEY" + numbered(12, " field%d $16"), "HGETALL KEY", "DEL KEY"}},
	{"set", []string{"SADD KEY" + strings.Repeat(" $16", 12), "SMEMBERS KEY", "SADD KEY $16", "DEL KEY"}},
	{"sorted set", []string{"ZADD KEY" + numbered(6, " %d $16"), "ZRANGE KEY 0 -1", "ZADD KEY 3 $16", "ZPOPMIN KEY", "DEL KEY"}},
	{"list", []string{"RPUSH KEY" + strings.Repeat(" $16", 12), "LRANGE KEY 0 -1", "LPUSH KEY $16", "RPOP KEY", "DEL KEY"}},
	{"one field of 12", oneField(12, 16)},
	{"one field of 30", oneField(30, 16)},
	{"one field of 2", oneField(2, 480)},
	{"busy hash of 12", busyHash(12)},
	{"busy hash of 30", busyHash(30)},
	{"large hash", []string{"HSET FEW KEY $16", "HGET FEW KEY", "HDEL FEW KEY"}},
	{"large list", []string{"LPUSH FEW $16", "RPOP FEW"}},
}

func oneField(fields, size int) []string {
	fill := "HSET KEY" + numbered(fields, " field%d $"+strconv.Itoa(size))
	return slices.Concat([]string{fill}, slices.Repeat([]string{"HINCRBY KEY n 1"}, 4), []string{"HGET KEY n"})
}

func busyHash(fields int) []string {
	return []string{"HSET FEW" + numbered(fields, " field%d $16"), "HINCRBY FEW n 1", "HSET FEW field7 $16", "HGET FEW field7"}
}

// numbered repeats a format for the numbers below n.
func numbered(n int, format string) string {
	var text []byte
	for i := range n {
		text = fmt.Appendf(text, format, i)
	}
	return string(text)
}

// expand returns the command for one key.
func expand(words []string, key int) []string {
	args := slices.Clone(words)
	for i, word := range words {
		switch {
		case word == "KEY":
			args[i] = "key:" + strconv.Itoa(key)
		case word == "FEW":
			args[i] = "few:" + strconv.Itoa(key%60)
		case word[0] == '$':
			size, _ := strconv.Atoi(word[1:])
			args[i] = letters(size)
		}
	}
	return args
}

func letters(n int) string {
	text := make([]byte, n)
	for i := range text {
		text[i] = 'a' + rand.N[byte](26)
	}
	return string(text)
}
