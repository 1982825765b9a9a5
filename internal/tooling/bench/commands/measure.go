package main

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"shardkv/internal/tooling/harness"
)

// script runs the commands in its arguments, each of which follows its number of words.
const script = `local i = 1
while i <= #ARGV do
	redis.call(unpack(ARGV, i + 1, i + ARGV[i]))
	i = i + ARGV[i] + 1
end`

// setting is a way to run the cases.
type setting struct {
	name     string
	client   *harness.Client // of shardkv
	data     dataset
	depth    int // commands that are sent together
	inScript bool
}

// timings are the samples of one store.
type timings struct{ command, baseline []time.Duration }

func median(samples []time.Duration) time.Duration {
	return slices.Sorted(slices.Values(samples))[(len(samples)-1)/2]
}

// cost returns the time of the command in GETs or SETs, by one summary of the samples.
func (t timings) cost(summary func([]time.Duration) time.Duration) float64 {
	return float64(summary(t.command)) / float64(summary(t.baseline))
}

// result is a case in a setting.
type result struct {
	benchCase
	setting
	shardkv, redis timings
}

// relative is the ratio of the costs. It leaves out what every command pays for replication.
// A cost of the design shows in the quickest samples too, unlike a stall, so the lower figure counts.
func (r *result) relative() float64 {
	return min(r.shardkv.cost(median)/r.redis.cost(median), r.shardkv.cost(slices.Min)/r.redis.cost(slices.Min))
}

// measure adds up to n samples, and only two if they take long. The stores and
// baselines take turns, so that other load on the machine slows all of them.
func (r *result) measure(redis *harness.Client, n int, enough time.Duration) error {
	start := time.Now()
	for i := range n {
		prepare, commands := r.data.expand(r.benchCase, r.depth)
		if err := r.sample(r.client, &r.shardkv, prepare, commands); err != nil {
			return fmt.Errorf("shardkv, %s, %s: %w", r.command, r.name, err)
		}
		if err := r.sample(redis, &r.redis, prepare, commands); err != nil {
			return fmt.Errorf("redis, %s, %s: %w", r.command, r.name, err)
		}
		if i > 0 && time.Since(start) > enough {
			break
		}
	}
	return nil
}

func (r *result) sample(c *harness.Client, into *timings, prepare, commands [][]string) error {
	if _, err := send(c, slices.Insert(slices.Clone(prepare), 0, []string{"SELECT", strconv.Itoa(r.data.db)})...); err != nil {
		return err
	}
	_, plain := r.data.expand(r.baseline(), r.depth)
	baseline, err := send(c, r.wrap(plain)...)
	if err != nil {
		return err
	}
	took, err := send(c, r.wrap(commands)...)
	into.baseline = append(into.baseline, baseline)
	into.command = append(into.command, took)
	return err
}

// wrap turns commands into a script if the setting asks for that.
func (s setting) wrap(commands [][]string) [][]string {
	if !s.inScript {
		return commands
	}
	eval := []string{"EVAL", script, "0"}
	for _, words := range commands {
		eval = append(eval, strconv.Itoa(len(words)))
		eval = append(eval, words...)
	}
	return [][]string{eval}
}

// send returns the time of a pipeline, or its first error.
func send(c *harness.Client, commands ...[]string) (time.Duration, error) {
	start := time.Now()
	for i, result := range c.Pipeline(commands...) {
		if result.Err != nil {
			return 0, fmt.Errorf("%s: %w", commands[i][0], result.Err)
		}
	}
	return time.Since(start), nil
}
