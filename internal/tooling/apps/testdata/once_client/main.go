// Command once_client writes through deploy/clients/once.go until its input ends. Its argument begins
// the names of its keys. Each write counts, checks its count, and queues a job. Any error ends the program.
// Without SENTINELS it connects to REDIS_URL.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	once "shardkv/deploy/clients"
)

const pause = 20 * time.Millisecond

var (
	ctx          = context.Background()
	name         = os.Args[1]
	jobs         = name + ":jobs"
	client       = once.Enable(connect())
	countAndPush = redis.NewScript("redis.call('LPUSH', KEYS[2], ARGV[1]) return redis.call('INCR', KEYS[1])")
	stopped      atomic.Bool
	written      atomic.Bool
)

type operation func(key string, n int, job string)

func main() {
	log.SetFlags(log.Lshortfile)
	checkReplies(name + ":replies")
	checkClosed()
	fmt.Println("ready")
	var writers, workers sync.WaitGroup
	operations := map[string]operation{
		"command": command, "pipeline": pipeline, "transaction": transaction, "script": script, "watch": watch, "rival": watch,
	}
	for kind, op := range operations {
		writers.Go(func() { write(name+":"+kind, op) })
		workers.Go(work)
	}
	must(io.ReadAll(os.Stdin))
	stopped.Store(true)
	writers.Wait()
	written.Store(true)
	workers.Wait()
}

func connect() *redis.Client {
	if os.Getenv("SENTINELS") == "" {
		return redis.NewClient(must(redis.ParseURL(os.Getenv("REDIS_URL"))))
	}
	dialer := &net.Dialer{Timeout: time.Second}
	options := &redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: strings.Split(os.Getenv("SENTINELS"), ","),
		ReadTimeout: 2 * time.Second, DialerRetries: 1, Dialer: dialer.DialContext,
		Username: os.Getenv("SHARDKV_USER"), Password: os.Getenv("SHARDKV_PASSWORD"),
		SentinelUsername: os.Getenv("SHARDKV_USER"), SentinelPassword: os.Getenv("SHARDKV_PASSWORD"),
	}
	if file := os.Getenv("SHARDKV_CA"); file != "" {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(must(os.ReadFile(file)))
		options.Dialer = (&tls.Dialer{NetDialer: dialer, Config: &tls.Config{RootCAs: roots}}).DialContext
	}
	return redis.NewFailoverClient(options)
}

func must[T any](value T, err error) T {
	if err != nil {
		_ = log.Output(2, err.Error()) // The exit status reports the failure too.
		os.Exit(1)
	}
	return value
}

func expect(got, want any) {
	if fmt.Sprint(got) != fmt.Sprint(want) {
		log.Panicf("got %v, want %v", got, want)
	}
}

// checkReplies requires that replies and errors are as without the hook.
func checkReplies(key string) {
	expect(client.Get(ctx, key).Err(), redis.Nil)
	expect(must(client.Set(ctx, key, "text", 0).Result()), "OK")
	for i, pipe := range []redis.Pipeliner{client.Pipeline(), client.TxPipeline()} {
		hash := fmt.Sprint(key, ":", i)
		added := pipe.HSet(ctx, hash, "field", 1)
		pipe.LPop(ctx, key)
		fields := pipe.HGetAll(ctx, hash)
		_, err := pipe.Exec(ctx)
		expect(redis.HasErrorPrefix(err, "WRONGTYPE"), true)
		expect(must(added.Result()), 1)
		expect(must(fields.Result()), map[string]string{"field": "1"})
	}
	for range 2 {
		expect(must(client.Do(ctx, "ONCE", key, 0, "INCR", key+":own").Result()), 1)
	}
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	expect(client.Eval(short, "return redis.error_reply('TRYAGAIN for ever')", []string{key}).Err(), context.DeadlineExceeded)
}

// checkClosed requires that ErrClosed ends a command only if the client itself is closed.
func checkClosed() {
	dial := func(context.Context, string, string) (net.Conn, error) { return nil, redis.ErrClosed }
	other := once.Enable(redis.NewClient(&redis.Options{Dialer: dial, DialerRetries: 1, MaxRetries: -1}))
	short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
	defer cancel()
	expect(other.Ping(short).Err(), context.DeadlineExceeded)
	expect(other.Close(), nil)
	expect(other.Ping(ctx).Err(), redis.ErrClosed)
}

func write(key string, op operation) {
	for n := 1; ; n++ {
		job := fmt.Sprint(key, ":", n)
		op(key, n, job)
		fmt.Println("queued", job)
		if stopped.Load() {
			return
		}
		time.Sleep(pause)
	}
}

func work() {
	for {
		last := written.Load()
		popped, err := client.BRPop(ctx, time.Second, jobs).Result()
		if !errors.Is(err, redis.Nil) {
			fmt.Println("ran", must(popped, err)[1])
		} else if last {
			return
		}
	}
}

func command(key string, n int, job string) {
	expect(must(client.Incr(ctx, key).Result()), n)
	must(client.LPush(ctx, jobs, job).Result())
}

func pipeline(key string, n int, job string) { countTwice(client.Pipeline(), key, n, job) }

func transaction(key string, n int, job string) { countTwice(client.TxPipeline(), key, n, job) }

func countTwice(pipe redis.Pipeliner, key string, n int, job string) {
	first := pipe.Incr(ctx, key)
	pipe.LPush(ctx, jobs, job)
	other := pipe.Incr(ctx, key+":other")
	read := pipe.Get(ctx, key)
	must(pipe.Exec(ctx))
	expect([]any{first.Val(), other.Val(), read.Val()}, []int{n, n, n})
}

func script(key string, n int, job string) {
	expect(must(countAndPush.Run(ctx, client, []string{key, jobs}, job).Result()), n)
}

// watch contends with another goroutine, so a transaction that runs without its watch miscounts.
func watch(key string, n int, job string) {
	shared := name + ":shared"
	attempt := func(tx *redis.Tx) error {
		seen, err := tx.Get(ctx, shared).Int()
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
		pipe := tx.TxPipeline()
		// The first two commands have no key to place the record.
		pipe.Ping(ctx)
		pipe.SPublish(ctx, "channel", job)
		own := pipe.Incr(ctx, key)
		both := pipe.Incr(ctx, shared)
		pipe.LPush(ctx, jobs, job)
		if _, err := pipe.Exec(ctx); err != nil {
			return err
		}
		expect([]int64{must(own.Result()), must(both.Result())}, []int{n, seen + 1})
		// The Tx may have lost its connection, but a TxFailedErr would now repeat the transaction.
		expect(must(tx.Get(ctx, key).Int()), n)
		expect(must(tx.Incr(ctx, key+":after").Result()), n)
		second := tx.TxPipeline()
		second.Incr(ctx, key+":second")
		_, err = second.Exec(ctx)
		expect(errors.Is(err, redis.TxFailedErr), false)
		return nil
	}
	for {
		if err := client.Watch(ctx, attempt, shared); !errors.Is(err, redis.TxFailedErr) {
			expect(err, nil)
			return
		}
	}
}
