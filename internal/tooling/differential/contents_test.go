//go:build redis

package differential

import (
	"context"
	_ "embed"
	"fmt"
	"regexp"
	"strings"

	"shardkv/internal/tooling/harness"
)

// mixedDatabases are those that the mixed grammar uses. Its own comes last, and so stays selected.
var mixedDatabases = []string{"1", "0"}

var quotedKey = regexp.MustCompile(`"([^"]*)"`)

func plain(args ...string) command     { return command{args: args} }
func unordered(args ...string) command { return command{args: args, mode: "~"} }

// keysOf lists the selected database. The keys must need no escapes.
func keysOf(ask server) (keys []string) {
	for _, match := range quotedKey.FindAllStringSubmatch(ask(unordered("KEYS", "*"))[0], -1) {
		keys = append(keys, match[1])
	}
	return keys
}

// contents returns all that a server holds of the mixed grammar's keys.
func contents(ask server) string {
	var text strings.Builder
	for _, db := range mixedDatabases {
		fmt.Fprintln(&text, "database", db, ask(plain("SELECT", db), plain("DBSIZE")))
		for _, key := range keysOf(ask) {
			kind := ask(plain("TYPE", key))[0]
			fmt.Fprintln(&text, key, kind, ask(readWhole(kind, key), plain("PEXPIRETIME", key)))
		}
	}
	return text.String()
}

func readWhole(kind, key string) command {
	switch kind {
	case "+list":
		return plain("LRANGE", key, "0", "-1")
	case "+set":
		return unordered("SMEMBERS", key)
	case "+hash":
		return unordered("HGETALL", key)
	case "+zset":
		return plain("ZRANGE", key, "0", "-1", "WITHSCORES")
	case "+stream":
		return plain("XINFO", "STREAM", key, "FULL", "COUNT", "0")
	}
	return plain("GET", key)
}

//go:embed testdata/tiny/consistent.lua
var consistentScript string

// checkKey fails unless a key is consistent in itself, at one instant. It waits while the key is unavailable.
func checkKey(client *harness.Client, db, key string) error {
	var result harness.Result
	err := harness.Await(tinyTimeout, func(context.Context) error {
		result = client.Pipeline([]string{"SELECT", db}, []string{"EVAL_RO", consistentScript, "1", key})[1]
		if result.Err != nil && strings.HasPrefix(result.Err.Error(), "ERR") {
			result.Reply = result.Err
			return nil
		}
		return result.Err
	})
	if err != nil {
		return fmt.Errorf("read key %s of database %s: %w", key, db, err)
	}
	if result.Reply != "consistent" {
		return fmt.Errorf("key %s of database %s: %v", key, db, result.Reply)
	}
	return nil
}
