// Command once_rows carries out the orders of once_table_test.go through deploy/clients/once.go, many at a time.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	once "shardkv/deploy/clients"
)

// timeout is below the proxy's stallTime.
const timeout = 700 * time.Millisecond

var ctx = context.Background()

type order struct {
	Number                      int
	Addr, Options, Way, Watched string
	Commands                    [][]any
}

// sender is a client, a pipeline or an auto-pipeliner.
type sender interface {
	Process(context.Context, redis.Cmder) error
}

func main() {
	logging.Disable()
	limit, err := time.ParseDuration(os.Getenv("LIMIT_MS") + "ms")
	if err != nil {
		log.Fatal(err)
	}
	once.Limit = limit
	for orders := json.NewDecoder(os.Stdin); ; {
		var o order
		if orders.Decode(&o) != nil {
			return
		}
		go func() { fmt.Println(o.Number, o.answer()) }()
	}
}

func (o order) options() *redis.Options {
	var dialed atomic.Bool
	// A sentinel's client gives this error when another goroutine has given that sentinel up.
	closedOnce := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !dialed.Swap(true) {
			return nil, redis.ErrClosed
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	options := map[string]*redis.Options{
		"default":                {},
		"no retries":             {MaxRetries: -1, DialerRetries: 1},
		"many retries":           {MaxRetries: 100},
		"timeouts":               {ReadTimeout: timeout, WriteTimeout: timeout, PoolTimeout: timeout, ContextTimeoutEnabled: true},
		"one connection":         {PoolSize: 1, MaxActiveConns: 1},
		"auto-pipelining":        {},
		"async auto-pipelining":  {},
		"RESP2":                  {Protocol: 2},
		"cache":                  {ClientSideCacheConfig: &redis.ClientSideCacheConfig{}},
		"wrong password":         {Username: "nobody", Password: "wrong"},
		"database 1":             {DB: 1},
		"closed once":            {Dialer: closedOnce, DialerRetries: 1},
		"FullDuplex":             {AutoPipelineOptions: &redis.AutoPipelineOptions{FullDuplex: true}},
		"later FullDuplex":       {},
		"later async FullDuplex": {},
	}[o.Options]
	options.Addr = o.Addr
	return options
}

func (o order) answer() (text string) {
	defer func() {
		if refusal := recover(); refusal != nil {
			text = fmt.Sprint("error: ", refusal)
		}
	}()
	client := redis.NewClient(o.options())
	defer client.Close()
	cmds, err := o.send(once.Enable(client))
	if err != nil {
		return "error: " + err.Error()
	}
	var replies []string
	for _, cmd := range cmds {
		reply, err := cmd.Result()
		if err != nil {
			reply = "error: " + err.Error()
		}
		replies = append(replies, fmt.Sprint(reply))
	}
	return strings.Join(replies, "; ")
}

func (o order) send(client *redis.Client) ([]*redis.Cmd, error) {
	switch o.Way {
	case "pipeline":
		pipe := client.Pipeline()
		cmds := o.process(pipe)
		_, _ = pipe.Exec(ctx) // The commands have the errors.
		return cmds, nil
	case "transaction":
		pipe := client.TxPipeline()
		cmds := o.process(pipe)
		_, err := pipe.Exec(ctx)
		return cmds, err
	case "watch":
		return o.watch(client)
	}
	s, err := o.senderOf(client)
	if err != nil {
		return nil, err
	}
	return o.process(s), nil
}

func (o order) senderOf(client *redis.Client) (sender, error) {
	switch o.Options {
	case "auto-pipelining":
		return client.AutoPipeline()
	case "async auto-pipelining":
		return client.AsyncAutoPipeline()
	case "later FullDuplex":
		return client.AutoPipelineWithOptions(&redis.AutoPipelineOptions{FullDuplex: true})
	case "later async FullDuplex":
		return client.AsyncAutoPipelineWithOptions(&redis.AutoPipelineOptions{FullDuplex: true})
	}
	return client, nil
}

func (o order) process(s sender) (cmds []*redis.Cmd) {
	for _, words := range o.Commands {
		cmd := redis.NewCmd(ctx, words...)
		_ = s.Process(ctx, cmd) // The command has the error.
		_ = cmd.Err()           // This waits for an asynchronous one.
		cmds = append(cmds, cmd)
	}
	return cmds
}

func (o order) watch(client *redis.Client) (last []*redis.Cmd, err error) {
	attempt := func(tx *redis.Tx) error {
		seen, err := tx.Get(ctx, o.Watched).Int()
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
		pipe := tx.TxPipeline()
		last = o.process(pipe)[len(o.Commands)-1:]
		pipe.Set(ctx, o.Watched, seen+1, 0)
		_, err = pipe.Exec(ctx)
		return err
	}
	for {
		if err := client.Watch(ctx, attempt, o.Watched); !errors.Is(err, redis.TxFailedErr) {
			return last, err
		}
	}
}
