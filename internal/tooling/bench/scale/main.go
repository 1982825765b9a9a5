// Scale measures the capacity of equal automatic hosts on one Linux machine, relative to
// three hosts. It prints Markdown tables and draws a plot.
// docs/benchmarks.md describes the method.
//
//	go run ./internal/tooling/bench/scale -h
//
// With the word costs it compares what an operation costs in two releases, and fails if a count
// has grown too much. With targets it holds some counts to fixed limits. docs/testing.md describes both.
//
//	go run ./internal/tooling/bench/scale costs -h
//	go run ./internal/tooling/bench/scale targets -h
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "scale:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == "costs" {
		return runCosts(ctx, args[1:])
	}
	if len(args) > 0 && args[0] == "targets" {
		return runTargets(ctx, args[1:])
	}
	p, err := parsePlan(args)
	if err != nil {
		return err
	}
	return runCapacity(ctx, p)
}
